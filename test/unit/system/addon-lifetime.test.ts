/**
 * What happens to the addon's watches and hooks when a process or thread ends. Each case runs in
 * its own process.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { withDefaultTimeout } from './observe.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** The start of every program: loads the addon and opens a readable pipe. */
const preamble = `
  const addon = require('./src/native/build/Release/preforkd.node')
  const [readFd, writeFd] = addon.pipe()
  addon.writeText(writeFd, 'x')
`

/** Runs a program, and waits until it has exited and its output is closed. */
function run(program: string): Promise<object> {
  const args = ['--expose-gc', '-e', preamble + program]
  const child = spawn(process.execPath, args, { cwd: root })
  const ended = Promise.all([once(child, 'close'), text(child.stdout), text(child.stderr)])
  return withDefaultTimeout(ended)
    .then(([[code, signal], out, err]) => ({ code, signal, out, err }))
    .finally(() => child.kill('SIGKILL'))
}

const cleanExit = { code: 0, signal: null, err: '' }

test("native fd watch: a stopped or unref'd one does not keep the process alive", async (t) => {
  const result = await run(`
    addon.watchOpen(writeFd, () => {})
    const watch = addon.watchOpen(readFd, (status, events) => {
      addon.read(readFd, Buffer.alloc(9))
      console.log('called', status, events)
    })
    addon.watchUnref(watch)
    addon.watchStart(watch)
    setImmediate(() => setImmediate(() => {}))
  `)
  t.match(result, { ...cleanExit, out: 'called 0 1\n' })
})

test("native fd watch: a ref'd one keeps the process alive until it is closed in its callback", async (t) => {
  const result = await run(`
    addon.read(readFd, Buffer.alloc(9))
    const watch = addon.watchOpen(readFd, () => {
      console.log('called')
      addon.watchClose(watch)
    })
    addon.watchUnref(watch)
    addon.watchRef(watch)
    addon.watchStart(watch)
    setTimeout(() => addon.writeText(writeFd, 'x'), 20).unref()
  `)
  t.match(result, { ...cleanExit, out: 'called\n' })
})

test('native fd watch: process.exit is safe inside a callback, with other watches open', async (t) => {
  const result = await run(`
    for (let n = 0; n < 10; n++) addon.watchOpen(writeFd, () => {})
    const watch = addon.watchOpen(readFd, () => process.exit(7))
    addon.watchStart(watch)
  `)
  t.match(result, { ...cleanExit, code: 7 })
})

test('native fd watch: an exception in a callback is an uncaught exception', async (t) => {
  const program = `
    const watch = addon.watchOpen(readFd, () => { throw new Error('oops') })
    addon.watchStart(watch)
  `
  const result = await run(program)
  t.match(result, { code: 1, err: /Error: oops/ })
  const caughtResult = await run(`${program}
    process.on('uncaughtException', (error) => {
      console.log(error.message)
      addon.watchClose(watch)
    })
  `)
  t.match(caughtResult, { ...cleanExit, out: 'oops\n' })
})

test('native fd watch: a worker thread can end with watches open, started or closing', async (t) => {
  const result = await run(`
    const { Worker } = require('node:worker_threads')
    const source = ${JSON.stringify(`${preamble}
      const idle = addon.pipe()
      const watches = [addon.pipe()[0], addon.pipe()[0], addon.pipe()[0]].map((fd) =>
        addon.watchOpen(fd, () => {}))
      addon.watchStart(watches[0])
      addon.watchClose(watches[1])
      const watch = addon.watchOpen(readFd, () => {
        addon.watchStop(watch)
        require('node:worker_threads').parentPort.postMessage('up')
      })
      addon.watchStart(watch)
    `)}
    const worker = new Worker(source, { eval: true })
    worker.once('message', async (message) => {
      console.log(message, await worker.terminate())
    })
  `)
  t.match(result, { ...cleanExit, out: 'up 1\n' })
})

test('native fd watch: a closed one is freed, even if it never fired', async (t) => {
  const result = await run(`
    const open = () => {
      const watch = addon.watchOpen(readFd, () => {})
      addon.watchStart(watch)
      addon.watchClose(watch)
    }
    const handles = () => process.report.getReport().libuv.filter(({ type }) => type === 'poll').length
    let rounds = 0
    const round = () => {
      for (let n = 0; n < 1000; n++) open()
      gc()
      if (++rounds < 20) setImmediate(round)
      else setImmediate(() => setImmediate(() => console.log(handles())))
    }
    round()
  `)
  t.match(result, { ...cleanExit, out: '0\n' })
})

test('native poll-end hook: keeps the process alive only until its call', async (t) => {
  const result = await run(`
    addon.pollEndOpen(() => console.log('never requested'))
    const hook = addon.pollEndOpen(() => console.log('called'))
    process.once('beforeExit', () => {
      console.log('empty')
      addon.pollEndRequest(hook)
    })
  `)
  t.match(result, { ...cleanExit, out: /^empty\ncalled\n$/ })
})

test('native poll-end hook: a due call does not wait for I/O or a timer', async (t) => {
  const result = await run(`
    const timer = setTimeout(() => {}, 2 ** 30)
    const hook = addon.pollEndOpen(() => clearTimeout(timer))
    setImmediate(() => addon.pollEndRequest(hook))
  `)
  t.match(result, cleanExit)
})

test('native poll-end hook: an exception is uncaught, and the other calls follow', async (t) => {
  const program = `
    const hook = addon.pollEndOpen(() => { throw new Error('oops') })
    addon.pollEndRequest(hook)
    addon.pollEndRequest(hook)
  `
  t.match(await run(program), { code: 1, err: /Error: oops/ })
  const caughtResult = await run(`${program}
    process.on('uncaughtException', (error) => console.log(error.message))
  `)
  t.match(caughtResult, { ...cleanExit, out: /^oops\noops\n$/ })
})

test('native poll-end hook: a process or a worker thread can end while a call is due', async (t) => {
  const atExit = `
    const hook = addon.pollEndOpen(() => require('node:fs').writeSync(1, 'called'))
    process.on('exit', () => addon.pollEndRequest(hook))
  `
  const forever = `
    const hook = addon.pollEndOpen(() => addon.pollEndRequest(hook))
    addon.pollEndRequest(hook)
    require('node:worker_threads').parentPort.postMessage('up')
  `
  const result = await run(`${atExit}
    const { Worker } = require('node:worker_threads')
    new Worker(${JSON.stringify(preamble + atExit)}, { eval: true })
    const worker = new Worker(${JSON.stringify(preamble + forever)}, { eval: true })
    worker.once('message', async (message) => console.log(message, await worker.terminate()))
  `)
  t.match(result, { ...cleanExit, out: /^up 1\n$/ })
})

test('native poll-end hook: the event loop counts as busy during its call', async (t) => {
  const result = await run(`
    const record = new Float64Array(18)
    globalThis.keepsRecord = record
    addon.recordEventLoop(record)
    addon.pollEndRequest(addon.pollEndOpen(() => {
      console.log('busy:', record[1] > 0)
      process.exit()
    }))
  `)
  t.match(result, { ...cleanExit, out: 'busy: true\n' })
})
