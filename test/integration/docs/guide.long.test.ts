/** Types every command of the guide, and compares the output with what the pages show. */

import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t, { type Test } from 'tap'
import { parse as parseYaml } from 'yaml'
import { root } from '../../docs-generator/pages.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import { freePort, isListening } from '../../support/harness/addresses.js'
import { nginxConfig, skipIfMissing, startPeer } from '../../support/harness/peers.js'
import { waitUntil } from '../../support/harness/processes.js'
import { Reader } from './reader.js'
import {
  appGuidePages,
  parseSteps,
  readTutorialParts,
  readTutorialSteps,
  stepSeparator,
  toScript,
} from './tutorial-steps.js'

const options = { skip: skipIfMissing('curl', 'openssl', 'script', 'ss') }
const readPage = (page: string) => readFileSync(join(root, page), 'utf8')
const [tutorialIntroduction = '', tutorialSteps = '', uninstalling = ''] = readTutorialParts()

const installedPackage = '.local/lib/node_modules/preforkd'
const ctrlCComment = /\s+# until Ctrl-C$/

/** What a page assumes to be running before its first command. */
const preparations: Readonly<Record<string, string>> = {
  'deploys.md': 'preforkd -d --name shop --kids 1 /srv/shop/current/server.js',
  'monitoring.md': 'preforkd -d --name shop --kids 1 server.js',
  'troubleshooting.md': 'preforkd -d --name shop --kids 2 server.js',
}

/** The commands that the guide has only in its prose and tables, in an order in which they work. */
const inlineCommands = [
  'preforkd --daemon --name web -i max server.js',
  'preforkd stop all',
  `echo "export default { name: 'shop', app: 'server.js', kids: 1 }" > preforkd.config.mjs`,
  'preforkd --daemon && preforkd reload',
  'preforkd restart',
  'preforkd status --all',
  'preforkd ctl listeners',
  'ss -ltnp',
  'ulimit -n',
  'preforkd stop shop now',
  'preforkd start shop',
  'preforkd startup --install',
  'journalctl --user -u preforkd-shop',
  'preforkd stop all',
  'preforkd --daemon --name api server.js',
  'preforkd logs api -f # until Ctrl-C',
  'preforkd stop all',
]

/** They are not about preforkd. */
const foreignCommands = ['node server.js', 'git pull', 'kill -9', 'pm2 deploy', 'pm2 serve']

/** One command for each line, or for several that end with a backslash. */
const splitCommands = (script: string) => script.trimEnd().split(/(?<!\\)\n/)

async function typeCommands(reader: Reader, commands: readonly string[]): Promise<string> {
  let output = ''
  for (const command of commands) {
    if (ctrlCComment.test(command)) await reader.typeUntilCtrlC(command.replace(ctrlCComment, ''))
    else output += await reader.type(command)
  }
  return output
}

/** Saves each marked file and types each command, in the order of the page. */
async function followPage(t: Test, reader: Reader, markdown: string): Promise<void> {
  for (const part of markdown.split(/^(?=<!-- file: )/m)) {
    const [, name, text = ''] = /^<!-- file: (\S+) -->\n```js\n(.*?)```/s.exec(part) ?? []
    if (name !== undefined) reader.write(name, text)
    for (const { commands, output } of parseSteps(part)) {
      t.match(await typeCommands(reader, splitCommands(commands)), output, 'the output')
    }
  }
}

function codeBlock(markdown: string, language: string): string {
  const [, code] = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'ms').exec(markdown) ?? []
  if (code === undefined) throw new Error(`there is no ${language} block`)
  return code
}

/** Further checks of a page's other code blocks, while its servers are still running. */
const followUps: Readonly<Record<string, (t: Test, reader: Reader) => Promise<void>>> = {
  async 'monitoring.md'(t, reader) {
    const page = readPage('docs/monitoring.md')
    const metrics = await reader.type('curl -s http://127.0.0.1:8001/metrics')
    for (const [name] of page.matchAll(/preforkd_\w+/g)) t.match(metrics, `# TYPE ${name} `, name)
    await reader.type('preforkd --check --kids 1 --import ./metrics.mjs server.js')
  },
  async 'proxies.md'(t, reader) {
    const page = readPage('docs/proxies.md')
    await t.test(
      'guide: its nginx configuration forwards HTTPS to the app',
      { skip: skipIfMissing('nginx') },
      async (t) => {
        const port = await freePort()
        const http = codeBlock(page, 'nginx')
          .replace('listen 443', `listen 127.0.0.1:${port}`)
          .replaceAll('/etc/ssl/shop', reader.home)
        reader.write('nginx.conf', nginxConfig(reader.home, http))
        startPeer(t, 'nginx', ['-e', 'stderr', '-c', join(reader.home, 'nginx.conf')])
        await waitUntil(() => isListening(resolveEndpoint(`127.0.0.1:${port}`)), 'nginx to listen')
        t.equal(await reader.type(`curl -sk https://127.0.0.1:${port}/`), 'hello\n')
      },
    )
    // Without Docker, run the commands that the containers would run.
    await reader.type('preforkd stop all')
    const dockerfile = codeBlock(page, 'dockerfile')
    t.equal(
      dockerfile.trim(),
      readFileSync(join(root, 'examples/kubernetes/Dockerfile'), 'utf8').trim(),
    )
    const [, entrypoint = [], command = []] = [...dockerfile.matchAll(/\[.*\]/g)].map(
      ([words]): string[] => JSON.parse(words),
    )
    const [container] = parseYaml(codeBlock(page, 'yaml')).containers
    for (const args of [command, container.args]) {
      await reader.typeUntilCtrlC([...entrypoint, ...args].join(' '))
    }
  },
}

for (const page of appGuidePages) {
  const name = basename(page)
  t.test(`guide: the commands of ${name} work in the order of the page`, options, async (t) => {
    const reader = await Reader.create(t)
    if (preparations[name] !== undefined) await reader.type(preparations[name])
    await followPage(t, reader, name === 'tutorial.md' ? tutorialIntroduction : readPage(page))
    await followUps[name]?.(t, reader)
    await reader.type('preforkd stop all || test $? = 3')
  })
}

t.test(
  "guide: the tutorial's steps print what it shows, and uninstalling removes everything",
  options,
  async (t) => {
    const reader = await Reader.create(t)
    const steps = [...readTutorialSteps(), ...parseSteps(uninstalling)]
    t.ok(steps.length >= 9, `${steps.length} steps`)
    await reader.type(`mkdir -p ${installedPackage}; echo {} > ${installedPackage}/package.json`)
    const stdout = await reader.type(toScript(steps))
    const outputs = stdout.split(stepSeparator)
    for (const [index, { commands, output }] of steps.entries()) {
      t.match(outputs[index], output, commands.split('\n', 1).join())
    }
    t.match(stdout, / info {2}kid \d \| GET \/\n/, 'the log has the request')
    for (const path of [installedPackage, '.local/state/preforkd']) {
      t.notOk(existsSync(join(reader.home, path)), `${path} is gone`)
    }
    await reader.type('preforkd list || test $? = 3')
  },
)

t.test(
  "guide: the tutorial's install commands, which need the network, are those that CI runs",
  async (t) => {
    // `npm run suite -- installs readme` clones, builds, packs and installs globally.
    t.strictSame(splitCommands(parseSteps(tutorialSteps)[0]?.commands ?? ''), [
      'sudo apt-get update && sudo apt-get install -y build-essential python3 git curl',
      'git clone URL ~/preforkd',
      'cd ~/preforkd && npm ci && npm pack',
      'npm install --global --prefix ~/.local ./preforkd-*.tgz',
    ])
    t.match(readPage('docs/reference/install.md'), '\n    npm ci && npm pack\n')
  },
)

t.test('guide: the commands in its prose and tables work', options, async (t) => {
  await typeCommands(await Reader.create(t), inlineCommands)
})

t.test('guide: every command in it is run by one of these tests', async (t) => {
  // The section for the library needs other tools. See `npm run suite -- recipes`.
  const texts = appGuidePages.map((page) => readPage(page).replace(/^## With the library$.*/ms, ''))
  const typedCommands = [
    ...texts.flatMap(parseSteps).flatMap(({ commands }) => splitCommands(commands)),
    ...inlineCommands,
    ...foreignCommands,
  ]
  const checkedBlocks: Readonly<Record<string, string>> = { 'proxies.md': 'nginx dockerfile yaml' }
  for (const [index, text] of texts.entries()) {
    const name = basename(appGuidePages[index] as string)
    const otherBlocks = [...text.matchAll(/^```(\w*)\n.*?^```$/gms)]
      .map(([, language = '']) => language)
      .filter((language) => !['sh', 'text', 'js'].includes(language))
    t.equal(otherBlocks.join(' '), checkedBlocks[name] ?? '', `${name}: other code blocks`)
    const prose = text.replaceAll(/^```.*?^```$/gms, '')
    t.notMatch(prose, /\n\n {4}/, `${name}: indented code blocks`)
    const commandPattern =
      /^(preforkd|np[mx]|node|pm2|git|sudo|\w+ctl|docker|ssh?|curl|kill|nvm|ulimit) /
    const untypedCommands = [...prose.matchAll(/`([^`]+)`/g)]
      .map(([, span = '']) => span.replaceAll(/\s+/g, ' '))
      .filter((span) => commandPattern.test(span))
      .filter((span) => !typedCommands.some((typed) => `${typed} `.startsWith(`${span} `)))
    t.strictSame(untypedCommands, [], `${name}: commands in prose`)
  }
})
