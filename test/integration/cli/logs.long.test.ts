/** `preforkd logs`, mostly on prepared files: its flags, its format, and the choice of servers. */

import { appendFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { test } from 'tap'
import {
  formatHumanReadable,
  isAboutOtherServer,
  parseEntry,
} from '../../../src/cli/logs/entries.js'
import { parseLogsFlags } from '../../../src/cli/logs/flags.js'
import { maxLineBytes } from '../../../src/cli/logs/line-reader.js'
import { LogReader } from '../../../src/cli/logs/log-reader.js'
import { mergeByTime } from '../../../src/cli/logs/merge.js'
import { type LogSource, selectSources } from '../../../src/cli/logs/sources.js'
import { parseUnit } from '../../../src/cli/state/log-destination.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import fc from '../../support/harness/fast-check.js'
import { Account, appSource, pidIn } from './account.js'

const noon = new Date(2026, 0, 31, 12).getTime()

const projectAt = (path: string) => ({
  path,
  realPath: path,
  packageName: '',
  hasConfiguration: true,
})

test('logs command: lines are formatted for people', async (t) => {
  const kid = { kid: 2, stream: 'stderr' }
  const rows: [fields: object, expected: string][] = [
    [{ level: 30, msg: 'ready', kids: 2 }, 'info  ready'],
    [{ level: 40, msg: '    at f (a.js:1)', ...kid }, 'warn  kid 2 |     at f (a.js:1)'],
    [{ level: 'error', msg: 'a', err: { stack: 'E\n    at f' } }, 'error a\n  E\n      at f'],
    [{ level: 40, msg: 'hangs', stack: ['f (a.js:1)'] }, 'warn  hangs\n      at f (a.js:1)'],
    [{ level: 30, msg: 'paid', cents: 5, ...kid }, 'info  kid 2 | paid {"cents":5}'],
    [{ level: 30, msg: '\x1b[2J' }, 'info  \\x1b[2J'],
    [{ level: 30, msg: 'a\nb', stack: [{ toString: 1 }] }, 'info  a\n  b\n      at {"toString":1}'],
    [{ level: 30, msg: '', name: 'Ann', ...kid }, 'info  kid 2 | {"name":"Ann"}'],
    [
      { level: 40, msg: 'a\\x0ab', message: 'a\nb', ...kid },
      'warn  kid 2 | a\n2026-01-31 12:00:00 warn  kid 2 | b',
    ],
  ]
  const style = { label: '', hasColors: false, hasServerName: false }
  for (const [fields, expected] of rows) {
    const entry = parseEntry(JSON.stringify({ time: noon, ...fields }), 0)
    t.equal(formatHumanReadable(entry, style), `2026-01-31 12:00:00 ${expected}\n`)
  }
  const fields = '"__proto__":{"a":1},"id":9007199254740993'
  t.equal(
    formatHumanReadable(
      parseEntry(`{"level":35,"time":${noon + 1_000},"kid":2,"stream":"stdout",${fields}}`, 0),
      style,
    ),
    '2026-01-31 12:00:01 35    kid 2 | {"__proto__":{"a":1},"id":"9007199254740993"}\n',
  )
  t.equal(
    formatHumanReadable(parseEntry('{"level":30,"ti', 0), { ...style, label: 'api' }),
    'api {"level":30,"ti\n',
  )
})

test('logs NAME: hides only the lines that preforkd has logged about another server', async (t) => {
  const rows: [fields: object, isHidden: boolean][] = [
    [{ name: 'api', event: 'server.ready' }, false],
    [{ name: 'web', event: 'server.ready' }, true],
    [{ event: 'server.ready', msg: 'ready' }, true],
    [{ name: 'api', kid: 1, stream: 'stdout' }, false],
    [{ name: 'web', kid: 1, stream: 'stderr', event: 'order.paid' }, true],
    [{ event: 'supervisor.server_stopped', msg: 'api was stopped' }, false],
    [{ event: 'supervisor.server_stopped', msg: 'api2 was stopped' }, true],
    // An app's own records, with `kidOutput: 'raw'`.
    [{ pid: 7, hostname: 'h', msg: 'payment failed' }, false],
    [{ name: 'payments', msg: 'failed' }, false],
    [{ event: 'order.paid', stream: 'orders' }, false],
  ]
  for (const [fields, isHidden] of rows) {
    const line = JSON.stringify({ level: 50, time: noon, ...fields })
    t.equal(isAboutOtherServer(parseEntry(line, 0), 'api'), isHidden, line)
  }
  t.notOk(isAboutOtherServer(parseEntry('plain text', 0), 'api'))
})

test('logs command: --since accepts durations and local times, and an invalid flag gets an error', async (t) => {
  const hour = 3_600_000
  const rows = { '2h': 2, '1 day ago': 24, '9:00': 3, '13:00': 23, '2026-01-31': 12 }
  for (const [text, hours] of Object.entries({ ...rows, '2026-01-31 11:00': 1 })) {
    const expected = { sinceEpochMs: noon - hours * hour, maxLines: Infinity }
    t.has(parseLogsFlags(['--since', text], noon), expected, text)
  }
  t.has(parseLogsFlags(['api', '--level', 'WARNING'], noon), { minLevel: 40, maxLines: 40 })
  for (const args of ['--since 5', '--since 25:00', '--lines -1', '--level loud']) {
    const message = new RegExp(`^${args.split(' ')[0]} must be`)
    t.throws(() => parseLogsFlags(args.split(' '), noon), { exitCode: 2, message }, args)
  }
  t.throws(() => parseLogsFlags(['a', '--name', 'b'], noon), /one name, not a and b/)
})

/** The last lines of a log, as the command selects them, and its notes about skipped files. */
async function readOldLines(path: string, { sinceEpochMs = 0, minCount = Infinity } = {}) {
  const notes: string[] = []
  const reader = new LogReader(path, (note) => notes.push(note))
  const { count, batches } = await reader.findExistingEntries({
    sinceEpochMs,
    minCount,
    matchesFilters: () => true,
  })
  const lines: string[] = []
  for await (const entries of batches) for (const { line } of entries) lines.push(line)
  return { lines: lines.slice(Math.max(0, count - minCount)), notes }
}

test('LogReader: finds the last lines in plain and compressed files of any layout', async (t) => {
  // These lengths put line ends at the borders of chunks and segments, and next to them.
  const length = fc.oneof(fc.nat(300), fc.constantFrom(65_535, 65_536, 262_143, 262_144, 600_000))
  const file = fc.record({
    lengths: fc.array(length, { maxLength: 5 }),
    isCompressed: fc.boolean(),
  })
  const files = fc.array(file, { minLength: 1, maxLength: 4 })
  const minCounts = fc.oneof(fc.nat(12), fc.constant(Infinity))
  const property = fc.asyncProperty(
    files,
    fc.nat(12),
    minCounts,
    async (files, since, minCount) => {
      const path = join(shortTempDirectory(t), 'a.log')
      const all: string[] = []
      for (const [index, { lengths, isCompressed }] of files.entries()) {
        const lines = lengths.map((bytes, i) => {
          const head = `{"level":30,"time":${all.length + i},"msg":"é`
          return `${head.padEnd(bytes - 3, 'x')}"}`
        })
        all.push(...lines)
        const text = lines.map((line) => `${line}\n`).join('')
        const number = files.length - 1 - index
        if (number > 0 && isCompressed) writeFileSync(`${path}.${number}.gz`, gzipSync(text))
        else writeFileSync(number === 0 ? path : `${path}.${number}`, text)
      }
      const expected = all.slice(Math.max(since, all.length - minCount))
      return (
        (await readOldLines(path, { sinceEpochMs: since, minCount })).lines.join() ===
        expected.join()
      )
    },
  )
  await t.resolves(fc.assert(property, { numRuns: 40 }))
})

test('LogReader: skips a hole, truncates an endless line, and names a damaged file', async (t) => {
  const path = join(shortTempDirectory(t), 'a.log')
  writeFileSync(`${path}.2.gz`, gzipSync('oldest\n'))
  writeFileSync(`${path}.1.gz`, 'not compressed')
  writeFileSync(path, '')
  truncateSync(path, 1_000_000)
  appendFileSync(path, `after the hole\n${'x'.repeat(maxLineBytes + 5)}\nhal`)
  const { lines, notes } = await readOldLines(path)
  const shortLines = lines.map((line) => line.replace(/x+/, 'x'))
  t.strictSame(shortLines, ['oldest', 'after the hole', 'x (truncated: 5 more bytes)', 'hal'])
  t.strictSame(notes, [`the rest of ${path}.1.gz is not shown: incorrect header check`])
  writeFileSync(path, 'newest\n')
  t.strictSame(await readOldLines(path, { minCount: 5 }), { lines: ['oldest', 'newest'], notes })
})

test('LogReader: a search for rare lines parses the log once, and finds frequent ones too', async (t) => {
  const path = join(shortTempDirectory(t), 'a.log')
  const times = Array.from({ length: 5_000 }, (_, time) => time)
  const createLine = (time: number) => `{"level":30,"time":${time},"msg":"${'x'.repeat(200)}"}\n`
  writeFileSync(path, times.map(createLine).join(''))
  for (const step of [500, 25, 1]) {
    const parsedEntries = new Set<object>()
    const { count, batches } = await new LogReader(path, t.fail).findExistingEntries({
      sinceEpochMs: 0,
      minCount: times.length,
      matchesFilters: (entry) => parsedEntries.add(entry) && entry.time % step === 0,
    })
    const found: number[] = []
    for await (const entries of batches) found.push(...entries.map(({ time }) => time))
    t.equal(found.join(), times.filter((time) => time % step === 0).join(), `every ${step}th line`)
    t.equal(count, found.length)
    if (step === 500) t.equal(parsedEntries.size, times.length)
  }
})

test("LogReader: a plain-text line gets the time of the next JSON record, or else the file's mtime", async (t) => {
  const path = join(shortTempDirectory(t), 'a.log')
  const record = (time: number) => `{"level":30,"time":${time}}`
  const crash = Array.from({ length: 30_000 }, (_, i) => `at frame ${i}`)
  writeFileSync(path, `${['old', record(1), ...crash, record(5), 'last'].join('\n')}\n`)
  const { lines } = await readOldLines(path, { sinceEpochMs: 5 })
  t.ok(lines.join() === [...crash, record(5), 'last'].join())
  t.strictSame((await readOldLines(path, { sinceEpochMs: 6 })).lines, ['last'])
})

test('mergeByTime: orders logs by time, and keeps the order within each', async (t) => {
  const toLog = (batches: number[][]) => batches.map((times) => times.map((time) => ({ time })))
  const logs = [[[1, 5], [], [2, 9]], [], [[3], [4, 6, 7]]].map((each) => toLog(each).values())
  const times: number[] = []
  for await (const entries of mergeByTime(logs)) times.push(...entries.map(({ time }) => time))
  t.strictSame(times, [1, 3, 4, 5, 2, 6, 7, 9])
})

test('LogReader: each new line is read once, whatever happens to the file', async (t) => {
  const path = join(shortTempDirectory(t), 'a.log')
  const reader = new LogReader(path, t.fail)
  const readLines = () => [...reader.readNewEntries()].flat().map(({ line }) => line)
  appendFileSync(path, 'a\nhal')
  t.strictSame(readLines(), ['a'], 'a file that appears later')
  appendFileSync(path, 'f\n')
  renameSync(path, `${path}.2`)
  writeFileSync(`${path}.1`, 'b\n')
  writeFileSync(path, 'c\n')
  t.strictSame(readLines(), ['half', 'b', 'c'], 'two rotations between polls')
  appendFileSync(`${path}.1`, 'late\n')
  t.strictSame(readLines(), ['late'], 'a second writer that has not noticed the rotation')
  truncateSync(path)
  t.strictSame(readLines(), [])
  appendFileSync(path, 'd\n')
  t.strictSame(readLines(), ['d'], 'a truncation')
  rmSync(path)
  writeFileSync(path, 'e\n')
  t.strictSame(readLines(), ['e'], 'a deletion')
  rmSync(`${path}.1`)
  rmSync(`${path}.2`)
  rmSync(path)
  writeFileSync(`${path}.1.gz`, gzipSync('e\n'))
  writeFileSync(path, 'f\n')
  t.strictSame(readLines(), ['f'], 'a compression')
})

test('selectSources: prefers the logs of the current project, and the latest run of each server', async (t) => {
  const source = (path: string, name: string, project: string, more = {}): LogSource => ({
    name,
    isSupervisor: false,
    projects: [projectAt(project)],
    log: { kind: 'file', path },
    ...more,
  })
  const sources = [
    source('running', 'api', '/shop', { pid: 7 }),
    source('earlier', 'api', '/shop'),
    source('crashed', 'web', '/shop'),
    source('supervisor', '', '/shop', { isSupervisor: true }),
    source('blog', 'api', '/blog'),
  ]
  const rows: [name: string | undefined, directory: string, expected: string][] = [
    [undefined, '/shop', 'running crashed supervisor'],
    [undefined, '/other', 'running crashed supervisor blog'],
    ['web', '/other', 'crashed supervisor'],
    ['api', '/blog', 'blog'],
    ['api', '/other', 'running supervisor'],
    ['db', '/shop', ''],
  ]
  for (const [name, directory, expected] of rows) {
    const selected = selectSources(sources, name, projectAt(directory))
    t.equal(selected.map(({ log }) => 'path' in log && log.path).join(' '), expected)
  }
})

test('selectSources: a failed start is shown beside the last successful one, until the next', async (t) => {
  const kinds = { running: { pid: 7 }, started: {}, failed: { isAttempt: true } }
  const rows = [
    ['failed started', 'failed started'],
    ['running failed started', 'running failed'],
    ['running started failed', 'running'],
    ['started failed', 'started'],
    ['failed failed', 'failed'],
  ] as const
  for (const [history, expected] of rows) {
    const sources = history.split(' ').map(
      (path): LogSource => ({
        name: 'api',
        isSupervisor: false,
        projects: [projectAt('/shop')],
        log: { kind: 'file', path },
        ...kinds[path as keyof typeof kinds],
      }),
    )
    for (const name of ['api', undefined]) {
      const selected = selectSources(sources, name, projectAt('/shop'))
      t.equal(selected.map(({ log }) => 'path' in log && log.path).join(' '), expected, history)
    }
  }
})

test('parseUnit: finds system units and user units in both cgroup versions', async (t) => {
  const userPath = '/user.slice/user-1000.slice/user@1000.service/app.slice/a.service'
  t.has(parseUnit(`1:name=systemd:/\n0::${userPath}\n`), { unit: 'a.service', isUserUnit: true })
  const version1 = '3:cpu:/\n1:name=systemd:/system.slice/b.service\n'
  t.has(parseUnit(version1), { unit: 'b.service', isUserUnit: false })
  t.equal(parseUnit('0::/\n'), undefined)
})

test('logs command: filters apply to a stopped server, and unusable records are skipped', async (t) => {
  const line = (time: number, level: number, msg: string) => JSON.stringify({ level, time, msg })
  const lines = [line(1e12, 50, 'old'), line(2e12, 50, 'bad'), line(2e12, 30, 'fine'), 'crash']
  const account = new Account(t, { 'a.log': `${lines.join('\n')}\n` })
  const writeRecord = (name: string, fields: object) => {
    const record = { version: 1, host: hostname(), name, projects: [projectAt(account.project)] }
    const path = `../.local/state/preforkd/servers/${name}.json`
    account.write(path, JSON.stringify({ ...record, ...fields }))
  }
  const journal = { kind: 'journal', unit: 'shop.service', isUserUnit: false }
  writeRecord('api', { log: { kind: 'file', path: join(account.project, 'a.log') }, future: 1 })
  writeRecord('remote', { log: journal, host: 'another host' })
  writeRecord('broken', { log: null })
  account.write('../.local/state/preforkd/servers/empty.json', '')
  const filtered = await account.run(['logs', '--since', '2020-01-01', '--level=warn', '--json'])
  t.strictSame([filtered.stdout, filtered.stderr], [`${lines[1]}\n{"msg":"crash"}\n`, ''])
  const local = await account.output(['logs', '--lines', '2'], { env: { TZ: 'Asia/Tokyo' } })
  t.equal(local, '2033-05-18 12:33:20 info  fine\ncrash\n')
  writeRecord('web', { log: journal })
  const hint = await account.run(['logs', 'web'])
  t.match(hint, { exit: 1, stderr: 'run journalctl -u shop.service\n' })
})

test('logs command: in the home directory, chooses the --program server that was started there', async (t) => {
  const account = new Account(t)
  const elsewhere = { cwd: new Account(t, { 'app.js': appSource }).project }
  const atHome = { cwd: account.home }
  const common = ['--daemon', '--kids', '1']
  await account.output([...common, 'app.js'], elsewhere)
  const program = ['--program', 'cat', '--listen', '127.0.0.1:0']
  const pid = pidIn(await account.output([...common, ...program], atHome))
  // Without a record, as for another user's server, only its working directory tells where it is.
  rmSync(join(account.logDirectory, '../servers'), { recursive: true })
  const lines = (await account.output(['logs'], atHome)).split('\n')
  t.match(
    lines.filter((line) => line.includes('ready: ')),
    { length: 1, 0: `pid ${pid}` },
  )
  await account.output(['kill'])
  await account.waitUntilEmpty()
})

test('logs command: its memory use does not depend on the size of the log', async (t) => {
  const line = `${JSON.stringify({ level: 30, time: 2e12, msg: 'x'.repeat(2_000) })}\n`
  const account = new Account(t, { 'a.log': line.repeat(15_000) })
  const log = { kind: 'file', path: join(account.project, 'a.log') }
  const projects = [projectAt(account.project)]
  const record = { version: 1, host: hostname(), name: 'api', projects, log }
  account.write('../.local/state/preforkd/servers/api.json', JSON.stringify(record))
  const flags = ['--max-old-space-size=24']
  const text = await account.output(['logs', '--since', '1d', '--json'], { flags })
  t.equal(text.length, 15_000 * line.length)
})

test('CLI: an app named logs or startup takes precedence over that command, except after ctl', async (t) => {
  const account = new Account(t, { 'logs/a.log': '', 'startup.js': '' })
  t.match(await account.output(['logs', '--help']), /^Usage: preforkd logs /, 'a plain directory')
  t.match(await account.output(['ctl', 'startup', '--help']), /^Usage: preforkd startup /)
  const app = await account.run(['startup', '--help'])
  t.match(app, { exit: 3, stderr: /no kid can start/ })
})
