/** What a program gets that uses the library with the habits of node:net. */

import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { packageFolder } from '../../../src/common/package.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'

const prelude = `import { createPreforker } from 'preforkd'
const options = { handler: './h.mjs', listen: '127.0.0.1:0', kids: 1, logLevel: 'silent' }
`

interface ProgramResult {
  readonly stdout: string
  readonly stderr: string
  readonly directory: string
}

/** Runs the first of `files` in a project that has installed preforkd. */
function runProgram(t: Test, files: Record<string, string>): Promise<ProgramResult> {
  const directory = shortTempDirectory(t)
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(packageFolder(), join(directory, 'node_modules/preforkd'))
  symlinkSync(join(packageFolder(), 'node_modules/pino'), join(directory, 'node_modules/pino'))
  const allFiles = { 'h.mjs': 'export default (socket) => socket.end()', ...files }
  for (const [name, text] of Object.entries(allFiles)) {
    writeFileSync(join(directory, name), name.endsWith('.mjs') ? prelude + text : text)
  }
  return new Promise((resolve) => {
    const options = { cwd: directory, timeout: 60_000, killSignal: 'SIGKILL' } as const
    execFile(process.execPath, Object.keys(files).slice(0, 1), options, (_, stdout, stderr) =>
      resolve({ stdout, stderr, directory }),
    )
  })
}

test("library: a failed start has the system's code", async (t) => {
  const { stdout } = await runProgram(t, {
    'main.mjs': `import { createServer } from 'node:net'
      import { once } from 'node:events'
      const holders = [{ port: 0, host: '127.0.0.1' }, 'taken'].map((at) => createServer().listen(at))
      await once(holders[0], 'listening')
      const PORT = String(holders[0].address().port)
      for (const changes of [
        { listen: '127.0.0.1:' + PORT },
        { listen: 'unix:' + process.cwd() + '/taken' },
        { listen: 'unix:' + process.cwd() + '/no/such' },
        { listen: 'program', handler: undefined, app: './app.cjs', env: { PORT } },
      ]) await createPreforker({ ...options, ...changes }).start().catch(({ code }) => console.log(code))
      for (const holder of holders) holder.close()`,
    'app.cjs': "require('node:net').createServer().listen(process.env.PORT, '127.0.0.1')",
  })
  t.equal(stdout, 'EADDRINUSE\nEADDRINUSE\nENOENT\nEADDRINUSE\n')
})

test('library: the result of start() can be disposed, as `await using` does', async (t) => {
  const { stdout } = await runProgram(t, {
    'main.mjs': `const server = await createPreforker(options).start()
      await server[Symbol.asyncDispose]()
      console.log(server.status().phase)`,
  })
  t.equal(stdout, 'stopped\n')
})

test('library: an event of node:net gets one warning that says what to use', async (t) => {
  const { stderr } = await runProgram(t, {
    'main.mjs': `const server = createPreforker(options)
      for (const name of ['connection', 'listening', 'ready']) server.on(name, () => {}).once(name, () => {})`,
  })
  t.equal(stderr.match(/never emits/g)?.length, 2)
  t.match(stderr, /'connection': .* handler.*'listening': use 'ready'/s)
})

test('library: an argument that would be ignored or misread gets a message', async (t) => {
  const { stdout, stderr } = await runProgram(t, {
    'main.mjs': `const server = createPreforker({ ...options, messages: 'on' })
      await server.start(() => {})
      try { server.broadcast({ a: 1 }) } catch ({ message }) { console.log(message) }
      await server.stop({ timeout: 500 })`,
  })
  t.match(stdout, /^a message needs a type before its data/)
  t.match(stderr, /start\(\) takes no callback.*set stopTimeout/s)
})

test("library: server.log and kid.log accept the symbols of the user's pino, as pino-http needs", async (t) => {
  const { stdout, stderr } = await runProgram(t, {
    'main.mjs': `import { setup } from './h.mjs'
      const server = await createPreforker(options).start()
      console.log(setup(server))
      await server.stop()`,
    'h.mjs': `import { symbols } from 'pino'
      export default () => {}
      export function setup({ log }) {
        const child = log.child({ a: 1 })
        return child[symbols.stringifySym]({ b: 2 }) + child[symbols.chindingsSym].slice(-5)
      }`,
  })
  t.equal(stdout + stderr, '{"b":2}"a":1\n')
})

/** A module that starts a server. The counter ends the recursion if preforkd does not. */
const startsServer = (changes: string) => `import { appendFileSync } from 'node:fs'
  export default () => {}
  process.env.DEPTH = Number(process.env.DEPTH ?? 0) + 1
  appendFileSync('depths', process.env.DEPTH)
  if (process.env.DEPTH < 5) {
    const server = await createPreforker({ ...options, autoRestart: 'off', ${changes} }).start()
    await server.stop()
  }`

// biome-ignore format: a table
const selfStarts: [title: string, files: Record<string, string>, depths: string][] = [
  ['is its own handler', { 'a.mjs': startsServer('handler: import.meta.url') }, '12'],
  ['is its own app', { 'a.mjs': startsServer("handler: undefined, app: './a.mjs'") }, '12'],
  ['is imported by its handler', { 'a.mjs': startsServer(''), 'h.mjs': "export { default } from './a.mjs'" }, '12'],
  ['is served by its handler', { 'a.mjs': startsServer(''), 'h.mjs': startsServer("handler: './a.mjs'") }, '123'],
]

for (const [title, files, depths] of selfStarts) {
  test(`library: a program that ${title} fails, and says why`, async (t) => {
    const { stderr, directory } = await runProgram(t, files)
    t.match(stderr, /no kid can start: .*each kid would start this server again/)
    t.equal(readFileSync(join(directory, 'depths'), 'utf8'), depths)
  })
}

test('library: a failed start names the limit that was exceeded', async (t) => {
  const { stdout } = await runProgram(t, {
    'main.mjs': `const large = 'x'.repeat(200_000)
      for (const changes of [
        { env: { CA_BUNDLE: large } },
        { nodeArgs: ['--title=' + large] },
        { handler: undefined, kid: process.execPath + ' kid.cjs' },
      ]) {
        try {
          await createPreforker({ ...options, autoRestart: 'off', ...changes }).start()
        } catch ({ message }) {
          console.log(message)
        }
      }`,
    'kid.cjs': `require('node:fs').writeSync(+process.env.PREFORKD_STATUS_FD, 'idle ' + '1'.repeat(100) + '\\n')
      setTimeout(() => {}, 60_000)`,
  })
  t.match(stdout.split('\n'), [
    /^env.CA_BUNDLE has more than 128 KiB/,
    /E2BIG .* 128 KiB/,
    /protocol: .*64/,
  ])
})

test('library: an uncaught error begins with a readable line of code', async (t) => {
  const programs: Record<string, string>[] = [
    { 'main.cjs': "require('preforkd').createPreforker({ port: 1 })" },
    { 'main.mjs': "await createPreforker({ ...options, listen: 'unix:/no/such' }).start()" },
  ]
  for (const files of programs) {
    t.match((await runProgram(t, files)).stderr, /^.*:\d+\n +[^;\n]*Error\([^;\n]*;\n +\^/)
  }
})

test('library: a server starts, reloads and stops under fake timers', async (t) => {
  const { stdout } = await runProgram(t, {
    'main.mjs': `import { mock } from 'node:test'
      mock.timers.enable()
      const server = await createPreforker(options).start()
      await server.reload()
      await server.stop()
      console.log(server.status().phase)`,
  })
  t.equal(stdout, 'stopped\n')
})
