/**
 * Checks that the generated docs are up to date, and verifies the checkable claims in the
 * hand-written ones.
 */

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { exitCodes } from '../../../src/common/errors.js'
import type { Effect, Event } from '../../../src/core/events.js'
import { allowedNextStages } from '../../../src/core/kids/stages.js'
import { newState } from '../../../src/core/state.js'
import { step } from '../../../src/core/state-machine.js'
import { handledSignals } from '../../../src/features/operations/service/signal-actions.js'
import { defaultScgiLimits } from '../../../src/features/serving/scgi/limits.js'
import { LINGER_TIMEOUT_MS } from '../../../src/features/serving/sockets/lingering-close.js'
import { hookOptionDefinitions } from '../../../src/options/definitions/hooks.js'
import { formatCommand } from '../../../src/protocol/commands.js'
import {
  environmentNames,
  MAX_CONNECTION_COUNT,
  MAX_LINE_BYTES,
  MAX_SEQ,
  PROTOCOL_FEATURES,
} from '../../../src/protocol/limits.js'
import { MAX_LINGER_BYTES } from '../../../src/protocol/linger-limit.js'
import { parseStatus } from '../../../src/protocol/statuses.js'
import {
  generatorByPath,
  statesSource,
  unionMemberComments,
} from '../../docs-generator/generated-pages.js'
import { readHerdSeries } from '../../docs-generator/herd-plot.js'
import { indexPage, manualPages, pages, readText, root } from '../../docs-generator/pages.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import { appGuidePages } from './tutorial-steps.js'

for (const [path, generate] of Object.entries(generatorByPath)) {
  t.test(`docs: ${path} is up to date with the source (fix: npm run docs)`, async (t) => {
    t.equal(readText(path), generate())
  })
}

t.test('docs: the table of kid states describes every state', async (t) => {
  const states = [...unionMemberComments(readText(statesSource), 'KidState').keys()]
  t.equal(states.length, 9)
  for (const stage of Object.keys(allowedNextStages))
    t.ok(stage === 'up' || states.includes(stage), stage)
})

/** The lines of a page, without code, tables, comments and link targets. */
function proseLines(page: string): string[] {
  return readText(page)
    .replaceAll(/^```.*?^```$/gms, '')
    .replaceAll(/^( {4}|\||<!--).*$/gm, '')
    .replaceAll(/\]\([^)]*\)/g, ']')
    .split('\n')
}

/** The link anchors of a page's headings. */
function anchorsOf(page: string): string[] {
  const text = readText(page).replaceAll(/^```.*?^```$/gms, '')
  return [...text.matchAll(/^#+ (.*)$/gm)].map(([, text = '']) =>
    text
      .toLowerCase()
      .replaceAll(/[^a-z0-9 _-]/g, '')
      .replaceAll(' ', '-'),
  )
}

t.test('docs: pages are ASCII, fit 80 columns and have no broken links', async (t) => {
  t.ok(pages.length >= 11, `${pages.length} pages were read`)
  for (const page of pages) {
    t.notMatch(readText(page), /[^\n -~]/, `${page} is plain ASCII`)
    const tooLong = proseLines(page).filter((line) => line.length > 80)
    t.strictSame(tooLong, [], `${page} has 80 columns`)
    for (const [, link] of readText(page).matchAll(/\]\(([^)]+)\)/g)) {
      const [file = '', heading] = (link as string).split('#')
      if (/^https?:/.test(file)) continue
      const target = file === '' ? page : join(dirname(page), file)
      t.ok(existsSync(join(root, target)), `${page} links to ${target}`)
      if (heading !== undefined) t.ok(anchorsOf(target).includes(heading), `${page}: ${link}`)
    }
  }
})

t.test('docs: common search terms are in the index and in a heading of the page', async (t) => {
  const pageOfTerm = {
    'graceful shutdown': 'reference/shutdown',
    'zero downtime': 'deploys',
    rollback: 'deploys',
    'load shedding': 'reference/overload',
    backpressure: 'reference/overload',
    'event loop lag': 'reference/admin',
    'environment variable': 'configuration',
    'log rotation': 'monitoring',
    'health check': 'monitoring',
    nginx: 'proxies',
    HTTPS: 'proxies',
    stdin: 'development',
    uninstall: 'tutorial',
    'file descriptor': 'reference/capacity',
    pm2: 'from-pm2',
    TCP: 'tcp',
    'thundering herd': 'herd',
  }
  const entries = readText(indexPage).split('\n- ')
  for (const [term, name] of Object.entries(pageOfTerm)) {
    const words = term.replaceAll(' ', '[\\s-]+')
    const entry = entries.find((each) => each.includes(`](${name}.md)`))
    t.match(entry ?? '', new RegExp(words, 'i'), term)
    t.match(readText(`docs/${name}.md`), new RegExp(`^#+ .*${words}`, 'im'), `${name}: ${term}`)
  }
})

t.test(
  'docs: each guide page for apps starts with a command, and is only about apps',
  async (t) => {
    for (const page of appGuidePages) {
      t.match(readText(page), /^# .*\n\n```sh\npreforkd /, page)
      const [aboutApps] = readText(page).split('\n## With the library\n')
      t.notMatch(aboutApps, /\b(handlers?|scgi|slots?|programs?|nohup)\b/i, page)
    }
  },
)

t.test('docs: no page has two headings with the same anchor', async (t) => {
  for (const page of manualPages) {
    const anchors = anchorsOf(page)
    t.strictSame(
      anchors.filter((each, index) => anchors.indexOf(each) !== index),
      [],
      page,
    )
  }
})

t.test('docs: lifecycle.md lists every signal and exit code', async (t) => {
  const page = readText('docs/reference/lifecycle.md')
  for (const code of Object.values(exitCodes)) {
    t.match(page, new RegExp(`^\\| \`?${code}\\b`, 'm'), `exit code ${code}`)
  }
  for (const signal of handledSignals) t.match(page, new RegExp(`\\b${signal.slice(3)}\\b`), signal)
})

t.test('docs: the index links to every manual page exactly once', async (t) => {
  const links = [...readText(indexPage).matchAll(/^- \[.*?\]\((.*?)\)/gm)]
  t.strictSame(
    links.map(([, link]) => `docs/${link}`).sort(),
    manualPages.filter((page) => page !== indexPage),
  )
})

t.test('docs: the functions and tests of the rules in design.md exist', async (t) => {
  const rules = [...readText('docs/dev/design.md').matchAll(/`(\S+)` in `(\S+)` \| `(\S+)` \|$/gm)]
  t.ok(rules.length > 0)
  for (const [, name, source = '', testFile = ''] of rules) {
    t.ok(readText(source).includes(`${name}(`), `${source} has ${name}`)
    t.ok(existsSync(join(root, testFile)), testFile)
  }
})

t.test('docs: config-files.md lists every hook', async (t) => {
  const page = readText('docs/reference/config-files.md')
  for (const name of Object.keys(hookOptionDefinitions)) t.match(page, `\`${name}\``)
})

t.test(
  'docs: the README opens with the version and the start and test commands, and CI runs the latter',
  async (t) => {
    const screen = readText('README.md').split('\n').slice(0, 24).join('\n')
    t.match(screen, '    npm ci && npm start\n    npm ci && npm test\n')
    t.match(readText('.ci/run'), /^npm ci$.* npm test$/ms)
    const { version } = JSON.parse(readText('package.json'))
    t.match(screen, `Version ${version}`)
    t.match(readText('CHANGELOG.md'), `\n## ${version}`)
  },
)

t.test('docs: table rows match their header', async (t) => {
  for (const page of pages) {
    for (const [lines] of readText(page).matchAll(/^\|.*\n(?:\|.*\n)+/gm)) {
      const [head = [], ...rows] = lines
        .trimEnd()
        .split('\n')
        .map((line) => line.split(/(?<!\\)\|/).map((cell) => cell.trim().replaceAll('`', '')))
      const unevenRows = rows.filter((row) => row.length !== head.length)
      t.strictSame(unevenRows, [], `${page}: ${head}`)
    }
  }
})

t.test('docs: the performance numbers in the README match performance.md', async (t) => {
  const performancePage = readText('docs/reference/performance.md')
  const performanceSection =
    readText('README.md').split('\n## Performance\n')[1]?.split('\n## ')[0] ?? ''
  const figures = [...performanceSection.matchAll(/^\| .*$/gm)].flatMap(
    ([row]) => row.match(/[\d.,]*\d{2,}/g) ?? [],
  )
  t.ok(figures.length >= 6)
  for (const figure of figures) t.ok(performancePage.includes(figure), figure)
})

t.test("docs: the README's herd figure is the recorded one", async (t) => {
  const [preforkd, , herd] = readHerdSeries(readText('docs/reference/performance.md')).map(
    ({ points }) => points.find(([kids]) => kids === 64)?.[1].toFixed(),
  )
  t.match(
    readText('README.md'),
    `${preforkd} context switches with preforkd, and ${herd} in a herd`,
  )
})

t.test('docs: protocol.md lists every protocol line, limit and environment variable', async (t) => {
  const page = readText('docs/reference/protocol.md')
  const first = ['idle', 'accepted', 'failed', 'done', 'label', 'leaving', 'shutdown']
  for (const type of [...first, 'park', 'resume', 'waiting', 'cut', 'skip', 'detach', 'ended']) {
    t.match(page, new RegExp(`^\\| kid +\\| \`${type}[ \`]`, 'm'))
  }
  for (const type of ['accept', 'leave', 'pressure', 'report', 'room', 'unpark'])
    t.match(page, new RegExp(`^\\| parent +\\| \`${type}[ \`]`, 'm'))
  for (const name of Object.values(environmentNames)) t.match(page, `| \`${name}\` `)
  for (const limit of [MAX_CONNECTION_COUNT, MAX_SEQ]) t.match(page, ` to ${limit}`)
  t.match(page, `at most ${MAX_LINE_BYTES} bytes`)
  t.match(page, `\`${PROTOCOL_FEATURES.join(' ')}\``)
  for (const feature of PROTOCOL_FEATURES)
    t.match(page, new RegExp(`^\\| \\[?\`${feature}\`[ \\]]`, 'm'))
})

t.test('docs: every path in src or test that a page names exists', async (t) => {
  for (const page of manualPages) {
    const paths = readText(page).match(/(?<=`)(src|test)\/[\w./-]+(?=`)/g) ?? []
    t.strictSame(
      paths.filter((path) => !existsSync(join(root, path))),
      [],
      page,
    )
  }
})

t.test('docs: every kill reason is documented', async (t) => {
  const reasons = unionMemberComments(readText('src/core/events.ts'), 'KillReason')
  t.ok(reasons.size > 8)
  const text = readText('docs/reference/protocol.md')
  for (const reason of reasons.keys()) t.match(text, `\`${reason}\``)
})

/** Applies one transcript line to the core of a server with one kid and one listener. */
function applyTranscriptLine(line: string, server: ReturnType<typeof newServer>): void {
  const kid = 1
  const feedEvent = (event: Event) => server.told.push(...step(server.state, event, server.now))
  if (line === '(a client connects)') {
    server.depth++
    feedEvent({ type: 'readable', listener: 0 })
  } else if (line === '(a stop begins)') {
    feedEvent({ type: 'stop', graceful: true, backlogLengths: [server.depth] })
  } else if (line === '(the kid exits)') {
    feedEvent({ type: 'reaped', kid, ending: 'requested' })
  } else if (line.startsWith('kid ')) {
    const status = parseStatus(line.slice('kid '.length).trimStart())
    if (typeof status === 'string') throw new Error(status)
    if (status.type === 'accepted') server.depth -= status.count
    feedEvent({ type: 'status', kid, status })
  }
  feedEvent({ type: 'turn', backlogLengths: [server.depth] })
  server.now++
}

function newServer(slots: number) {
  const state = newState(settingsWith({ slots, maxKids: 1, acceptTimeout: 1_000 }))
  return { state, depth: 0, now: 0, told: [] as Effect[] }
}

/** The commands that these effects write to the kid's command pipe. */
function commandsIn(effects: readonly Effect[]): string[] {
  const commands: string[] = []
  for (const effect of effects) {
    if (effect.type === 'order') {
      const type = effect.isStanding ? 'next' : 'accept'
      commands.push(formatCommand({ ...effect, type }).trimEnd())
    } else if (effect.type === 'leave') commands.push(formatCommand({ type: 'leave' }).trimEnd())
  }
  return commands
}

t.test('docs: the transcripts in protocol.md match the behavior of the core', async (t) => {
  const transcripts = [
    ...readText('docs/reference/protocol.md').matchAll(/<!-- transcript -->\n```\n(.*?)\n```/gs),
  ]
  t.ok(transcripts.length > 0)
  for (const [, transcript = ''] of transcripts) {
    const lines = transcript.split('\n')
    t.ok(lines.length > 8)
    const server = newServer(lines.some((line) => line.startsWith('kid     idle 1')) ? 1 : 2)
    for (const line of lines) {
      if (line.startsWith('parent ')) {
        t.strictSame(commandsIn(server.told), [line.slice('parent '.length).trimStart()])
        server.told = []
        continue
      }
      t.strictSame(commandsIn(server.told), [], `the parent sends no other command before: ${line}`)
      server.told = []
      applyTranscriptLine(line, server)
    }
    t.match(server.told.at(-1), { type: 'stopped' })
    const { accepted, done, lost } = server.state.counters
    t.ok(accepted > 0)
    t.strictSame({ done, lost }, { done: accepted, lost: 0 })
  }
})

t.test('docs: every test that the security checklist cites exists', async (t) => {
  const checklist = readText('test/integration/process/security.md')
  const rows = [...checklist.matchAll(/^\|.*\| `(test\/.+?)`: (.+?) +\|$/gm)]
  t.ok(rows.length > 20)
  for (const [, file = '', title = ''] of rows) {
    t.ok(readText(file).includes(title), `${file} has: ${title}`)
  }
})

t.test('docs: scgi.md lists every SCGI limit with its default', async (t) => {
  const documentedLimits: Record<string, string> = {
    maxHeaderBytes: '65,536 bytes',
    maxHeaders: '256',
    headersTimeout: '10 s',
    requestTimeout: '1 min',
    sendTimeout: '1 min',
  }
  const numbers = { '65,536 bytes': 65_536, '256': 256, '10 s': 10_000, '1 min': 60_000 }
  for (const [name, value] of Object.entries(defaultScgiLimits)) {
    const text = documentedLimits[name] as keyof typeof numbers
    t.equal(numbers[text], value, name)
    t.match(
      readText('docs/reference/scgi.md'),
      new RegExp(`^\\| \`${name}\` +\\|.*\\b${text}\\b`, 'm'),
    )
  }
  t.match(
    readText('docs/reference/limits.md'),
    `${LINGER_TIMEOUT_MS / 1000} s and ${MAX_LINGER_BYTES / 1024 ** 2} MiB`,
  )
})
