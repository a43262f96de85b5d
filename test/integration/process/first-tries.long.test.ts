/** What a program gets that uses the library with the habits of node:net. */

import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { packageFolder } from '../../../src/common/package.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'

const prelude = `import { createPreforker } from 'preforkd'
const options = { handler: './h.mjs', listen: '127.0.0.1:0', kids: 1, logLevel: 'silent' }
`

interface ProgramResult {
  readonly stdout: string
  readonly stderr: string
  readonly directory: string
}

/** Runs the first of `files` in a project that has installed preforkd. */
function runProgram(
  t: Test,
  files: Record<string, string>,
  nodeFlags: readonly string[] = [],
): Promise<ProgramResult> {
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
    execFile(
      process.execPath,
      [...nodeFlags, ...Object.keys(files).slice(0, 1)],
      options,
      (_, stdout, stderr) => resolve({ stdout, stderr, directory }),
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

test('library: an option that needs createService gets one warning, also in a reload', async (t) => {
  const { stderr } = await runProgram(t, {
    'main.mjs': `import { createService } from 'preforkd/service'
      Object.assign(options, { logLevel: 'warn', watch: 'on', pidFile: 'pid', upgrade: 'off' })
      const server = await createPreforker(options).start()
      await server.reload({ upgrade: 'on' }, { force: true })
      await server.stop()
      const service = await createService({ configure: () => options })
      service.server.once('ready', () => service.stop())
      await service.run()`,
  })
  t.strictSame(stderr.match(/\w+(?=: use createService)/g), ['watch', 'pidFile', 'upgrade'])
})

test('library: a parent with --inspect names inspectKids once', async (t) => {
  const main = `const server = await createPreforker({ ...options, logLevel: 'info' }).start()
    await server.reload({}, { force: true })
    await server.stop()`
  for (const [flag, count] of [
    ['--inspect=0', 1],
    ['--inspect-port=0', 0],
  ] as const) {
    const { stderr } = await runProgram(t, { 'main.mjs': main }, [flag])
    t.equal(stderr.split('set inspectKids').length - 1, count, flag)
  }
})

test('library: a handler that needs a require hook gets an error that names a working wrapper', async (t) => {
  const { stdout } = await runProgram(t, {
    'main.mjs': `import { writeFileSync } from 'node:fs'
      const start = (handler) => createPreforker({ ...options, handler, nodeArgs: ['-r', './hook.cjs'] }).start()
      const { message } = await start('./h.ts').catch((error) => error)
      writeFileSync('wrapper.cjs', /[.]cjs file .* the line (.*?);/.exec(message)[1])
      await (await start('./wrapper.cjs')).stop()
      console.log('started')`,
    'hook.cjs':
      "require.extensions['.ts'] = (module) => { module.exports.default = (socket) => socket.end() }",
    'h.ts': "export { default } from './without-extension'",
  })
  t.equal(stdout, 'started\n')
})

test('library: under tsx, neither the parent nor a kid has its bundle compiled', async (t) => {
  // A file that tsx has compiled has a source map.
  const { stdout, stderr } = await runProgram(
    t,
    {
      'main.mjs': `import { findSourceMap } from 'node:module'
      import { connect } from 'node:net'
      import { text } from 'node:stream/consumers'
      console.log(findSourceMap(${JSON.stringify(join(packageFolder(), 'dist/parent.cjs'))}) !== undefined)
      const server = await createPreforker({ ...options, handler: './h.mts' }).start()
      console.log(await text(connect(server.address.port, '127.0.0.1')))
      await server.stop()`,
      'h.mts': `import { findSourceMap } from 'node:module'
      const maps = Array.from({ length: 64 }, (_, fd) => findSourceMap('/proc/self/fd/' + fd))
      const isCompiled: boolean = maps.some((map) => map?.payload.mappings.length > 10_000)
      export default (socket) => socket.end(String(isCompiled))`,
    },
    ['--import', import.meta.resolve('tsx')],
  )
  t.equal(stdout, 'false\nfalse\n', stderr)
})

test('library: the entry stub of a kid with a preload leaves no descriptor or argument behind', async (t) => {
  const { stdout, stderr } = await runProgram(t, {
    'main.mjs': `import { connect } from 'node:net'
      import { text } from 'node:stream/consumers'
      import { countMemoryFiles } from './h.cjs'
      for (const nodeArgs of [[], ['-r', 'node:os']]) {
        const server = await createPreforker({ ...options, handler: './h.cjs', nodeArgs }).start()
        console.log(countMemoryFiles(), await text(connect(server.address.port, '127.0.0.1')))
        await server.stop()
      }`,
    'h.cjs': `const fs = require('node:fs')
      exports.countMemoryFiles = () => fs.readdirSync('/proc/self/fd').map((fd) => '/proc/self/fd/' + fd)
        .filter((path) => fs.existsSync(path) && fs.readlinkSync(path).includes('memfd')).length
      exports.default = (socket) => socket.end([exports.countMemoryFiles(), process.argv, require.main].join())`,
  })
  t.match(stdout, /^(\d+ \d+,.*\n)\1$/, stderr)
})

const stackTraceTitle =
  'library: a preload can read the files of a stack trace, as source-map-support does'
test(stackTraceTitle, { skip: posixSkipReason(stackTraceTitle) }, async (t) => {
  const { stdout, stderr } = await runProgram(t, {
    'main.mjs': `import { connect } from 'node:net'
      import { text } from 'node:stream/consumers'
      const server = await createPreforker({ ...options, handler: './h.cjs', nodeArgs: ['-r', 'node:os'] }).start()
      console.log(await text(connect(server.address.port, '127.0.0.1')))
      await server.stop()`,
    'h.cjs': `exports.default = (socket) => {
        Error.prepareStackTrace = (_, frames) => frames[1].getFileName()
        const stat = require('node:fs').statSync(new Error().stack)
        socket.end(String(stat.isFile() && stat.size > 0))
      }`,
  })
  t.equal(stdout, 'true\n', stderr)
})
