/**
 * Runs every indented command block in the docs as written, in a folder that contains the page's
 * example files. guide.long.test.ts, readme.long.test.ts and tcp.long.test.ts type the commands of
 * their pages.
 */

import { chmodSync, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { pages, root } from '../../docs-generator/pages.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { withTimeout } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

/** How many blocks run concurrently. */
const concurrency = 3
const blockTimeoutMs = 60_000

/**
 * Blocks whose first line matches one of these patterns are skipped for the given reason. All
 * others are run.
 */
const skippedBlocks: readonly [beginning: RegExp, why: string][] = [
  // Sample output and file contents, not commands.
  [
    /^(# configuration file|# HELP|kids cannot|killed kid|refused \d|overload begins|192\.0\.2\.|\{|preforkd: |kid \d|accepted =|terminationGrace|00 00|\(in native code)/,
    'this is printed',
  ],
  [
    /^(FROM|containers:|\[\w+\]$|\/var\/log|const app|upstream|backend|8000 stream|readinessProbe)/,
    'of another program',
  ],
  // Commands that cannot run in this test.
  [
    /^(npm install|npm pkg|npm init|pnpm add|yarn add)/,
    'asks the registry, or changes this package',
  ],
  [
    /^(npm (ci|run|test)|ALL=1|FUZZ=|npx tap|node src\/|\.ci\/run)/,
    'the work on this repository itself',
  ],
  [/^(systemctl|systemd-socket-activate)/, 'needs systemd; examples.long.test.ts tries the units'],
  [
    /^(some-supervisor|nvm|start_server|sudo|journalctl|docker|kubectl|heroku|fly|echo 'set server|haproxy -W) ?/,
    'needs a program that is not installed',
  ],
  [/^(npx esbuild|module\.exports)/, 'npm run suite -- recipes runs it'],
  [/^preforkd --listen 'fcgi=/, 'needs fcgiwrap'],
  [/^preforkd .*--tls-cert/, 'needs a certificate; tls.long.test.ts makes some'],
  [/^preforkd .*--user/, 'needs root, and a folder that this user may read; see test/unit/system'],
  // Slow commands that have their own tests.
  [
    /^(\$ |npx )?preforkd (herd|conform|simulate)/,
    'tests of the lab, of conform and of simulate run it',
  ],
  [
    /^(\$|node examples|npx preforkd .*examples|npx preforkd --program|cc )/,
    'examples.long.test.ts runs the examples',
  ],
  [/^(node .*examples\/memcached|printf 'set |STORED)/, 'memcached-example.long.test.ts runs it'],
  [
    /^preforkd (list|ctl|top|status|reload)/,
    'asks a server that runs, as test/integration/cli/ctl.long.test.ts does',
  ],
  [/^(ssh|curl) /, 'asks a server that runs, as test/integration/admin does'],
]

interface CodeBlock {
  readonly page: string
  readonly text: string
}

/** The indented code blocks of a page. */
function blocksOf(page: string): CodeBlock[] {
  const prose = readFileSync(join(root, page), 'utf8').replaceAll(/^```.*?^```$/gms, '')
  const indentedBlockPattern = /(?<=^\n)(?: {4}.*\n|\n(?= {4}))+/gm
  return [...prose.matchAll(indentedBlockPattern)].map(([block]) => ({
    page,
    text: block.trim().replaceAll(/^ {4}/gm, ''),
  }))
}

const pagesWithSharedFiles = [
  'README.md',
  'docs/reference/handlers.md',
  'docs/reference/protocol.md',
]

/** The example files that are marked in a page, or that all pages may use, by file name. */
function exampleFiles(page: string): Map<string, string> {
  const text = [...pagesWithSharedFiles, page].map((each) => readFileSync(join(root, each), 'utf8'))
  const markedFilePattern = /<!-- file: ([\w.]+) -->\n```\w+\n(.*?)^```$/gms
  return new Map(
    [...text.join('\n').matchAll(markedFilePattern)].map(([, name = '', it = '']) => [name, it]),
  )
}

/** Creates a project folder like a reader's, with preforkd installed. */
function createProjectFolder(t: Test, page: string): string {
  const folder = shortTempDirectory(t)
  const srvFolder = join(folder, 'srv')
  mkdirSync(join(srvFolder, 'node_modules/.bin'), { recursive: true })
  symlinkSync(join(root, 'node_modules/tsx'), join(srvFolder, 'node_modules/tsx'))
  symlinkSync(root, join(srvFolder, 'node_modules/preforkd'))
  for (const name of ['express', 'prom-client']) {
    symlinkSync(join(root, 'node_modules', name), join(srvFolder, 'node_modules', name))
  }
  // A wrapper that adds --check, so that the command loads everything in a kid but binds no port.
  const command = join(srvFolder, 'node_modules/.bin/preforkd')
  const quotedMainPath = JSON.stringify(join(root, 'dist/cli/main.js'))
  writeFileSync(
    command,
    `#!/usr/bin/env node\nprocess.argv.splice(2, 0, '--check')\nimport(${quotedMainPath})\n`,
  )
  chmodSync(command, 0o755)
  for (const [name, text] of exampleFiles(page)) writeFileSync(join(srvFolder, name), text)
  const serverSource = "import { createServer } from 'node:http'\ncreateServer().listen(3000)\n"
  writeFileSync(join(srvFolder, 'server.js'), serverSource)
  for (const name of ['.env', 'tracing.cjs', 'jobs.mjs']) writeFileSync(join(srvFolder, name), '')
  const handler = join(srvFolder, 'h.mjs')
  for (const name of ['handler.mjs', 'app.mjs', 'h.ts']) cpSync(handler, join(srvFolder, name))
  cpSync(join(root, 'examples/server/app.py'), join(srvFolder, 'app.py'))
  cpSync(join(root, 'examples/server'), join(srvFolder, 'examples/server'), { recursive: true })
  writeFileSync(
    join(srvFolder, 'ecosystem.config.js'),
    "export default [{ script: 'server.js' }]\n",
  )
  writeFileSync(join(srvFolder, 'package.json'), '{ "type": "module" }')
  mkdirSync(join(folder, 'srv/app/releases'), { recursive: true })
  symlinkSync(srvFolder, join(folder, 'srv/app/releases/42'))
  mkdirSync(join(folder, 'etc/preforkd'), { recursive: true })
  const options = { handler, kids: 1 }
  for (const file of [
    join(folder, 'etc/preforkd/shop.mjs'),
    join(srvFolder, 'preforkd.config.mjs'),
  ]) {
    writeFileSync(file, `export default ${JSON.stringify(options)}\n`)
  }
  mkdirSync(join(folder, 'run/app'), { recursive: true })
  mkdirSync(join(folder, 'var/log'), { recursive: true })
  return folder
}

async function runBlock(t: Test, { page, text }: CodeBlock): Promise<string> {
  const folder = createProjectFolder(t, page)
  const srvFolder = join(folder, 'srv')
  // Redirect absolute paths such as /srv into the temporary folder.
  const relocatedText = text.replaceAll(/(?<![\w.])\/(srv|etc|run|var)\//g, `${folder}/$1/`)
  // Redirect the output of the background process, or the test would wait for it to close.
  const script = `set -e\nsleep 1000 > /dev/null 2>&1 & PID=$!\ntrap 'kill "$PID" 2> /dev/null || true' EXIT\n${relocatedText}`
  const env = {
    ...process.env,
    PATH: `${srvFolder}/node_modules/.bin:${process.env.PATH}`,
    NODE_OPTIONS: '',
    // Otherwise `--check` would not load an app.
    PREFORKD_SINGLE: 'off',
  }
  const shell = new CliRun(t, [script], { node: 'sh', program: '-c', cwd: srvFolder, env })
  const code = await withTimeout(shell.ended, 'the block to end', blockTimeoutMs).catch(String)
  return code === 0 ? 'runs' : `${code}: ${shell.stdout}${shell.stderr}`
}

t.test('docs: every shell command block runs as written', async (t) => {
  const blocks = pages
    .filter((page) => !['README.md', 'docs/tcp.md'].includes(page))
    .flatMap(blocksOf)
  const usedPatterns = new Set<RegExp>()
  const firstLine = ({ text }: CodeBlock) => text.split('\n', 1)[0] ?? ''
  const remainingBlocks = blocks.filter((block) => {
    const row = skippedBlocks.find(([pattern]) => pattern.test(firstLine(block)))
    if (row !== undefined) usedPatterns.add(row[0])
    return row === undefined
  })
  t.ok(remainingBlocks.length >= 10, `${remainingBlocks.length} of ${blocks.length} blocks are run`)
  for (const [pattern] of skippedBlocks) {
    if (!usedPatterns.has(pattern)) t.comment(`no block begins like this any more: ${pattern}`)
  }
  await Promise.all(
    Array.from({ length: concurrency }, async () => {
      for (
        let block = remainingBlocks.shift();
        block !== undefined;
        block = remainingBlocks.shift()
      ) {
        t.equal(await runBlock(t, block), 'runs', `${block.page}: ${firstLine(block)}`)
      }
    }),
  )
})
