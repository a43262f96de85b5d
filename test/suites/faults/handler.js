// The handler for fault tests. It reads `ID COMMAND [ARGUMENT]`, records the client in the ledger,
// runs the command and responds with `ID PID`.

import { spawn } from 'node:child_process'
import { appendFileSync, readFileSync } from 'node:fs'

export default function handle(socket, kid) {
  socket.on('error', () => {})
  socket.once('data', async (data) => {
    const [line = '', more = ''] = String(data).split('\n')
    const [id = '', command = '', argument = ''] = line.split(' ')
    kid.label(`${id} ${command}`)
    appendFileSync(process.env.FAULTS_LEDGER, `${id} ${process.pid}\n`)
    await commands[command]?.(argument, socket, more)
    socket.end(`${id} ${process.pid}\n`)
  })
}

const commands = {
  /** Holds the connection for the given milliseconds. */
  hold: (ms, socket) => {
    socket.write('')
    return new Promise((resolve) => setTimeout(resolve, Number(ms)))
  },
  /**
   * Holds the connection until the client sends more, because a row that needs a busy kid cannot
   * predict how long its other steps take.
   */
  keep: (_, socket, more) => more || new Promise((resolve) => socket.once('data', resolve)),
  /** Never responds. */
  never: () => new Promise(() => {}),
  /** Writes more than the socket buffers hold, to a client that may not be reading. */
  much: (bytes, socket) =>
    new Promise((resolve) => {
      socket.once('close', resolve)
      socket.write(Buffer.alloc(Number(bytes)), resolve)
    }),
  spin: () => {
    for (;;);
  },
  abort: () => process.abort(),
  /** Throws an uncaught exception. */
  throw: () => {
    setImmediate(() => {
      throw new Error('as it was asked to')
    })
    return commands.never()
  },
  /** Uses as much CPU as it can from now on, in slices of one millisecond. */
  compute: () => {
    const end = performance.now() + 1
    while (performance.now() < end);
    setImmediate(commands.compute)
  },
  meddle: async (actions) => (await import('./meddle.js')).meddle(actions),
  exit: (code) => process.exit(Number(code)),
  leak: () => {
    const kept = []
    for (;;) kept.push(new Array(100_000).fill(kept.length))
  },
  /** Allocates 1 GB outside the V8 heap. Bounded, in case no cgroup limit stops it first. */
  hog: () => {
    const kept = []
    while (kept.length < 100) kept.push(Buffer.alloc(10_000_000, 1))
  },
  /** Kills all sibling kids every 100 ms, for the given milliseconds. */
  murder: async (ms) => {
    const end = performance.now() + Number(ms)
    while (performance.now() < end) {
      const kids = readFileSync(`/proc/${process.ppid}/task/${process.ppid}/children`, 'latin1')
      for (const pid of kids.split(' ').map(Number)) {
        if (pid > 0 && pid !== process.pid) process.kill(pid, 'SIGKILL')
      }
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
  },
  /** Leaves a child process behind that inherits the kid's stdio. */
  grandchild: (seconds) => {
    spawn('sleep', [seconds], { stdio: 'inherit' }).unref()
  },
  daemon: (seconds) => {
    spawn('setsid', ['-f', 'sleep', seconds], { stdio: 'inherit', detached: true }).unref()
  },
}
