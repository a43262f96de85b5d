/**
 * Counts the instructions that a server executes for the hello-world app, under valgrind. Other
 * load on the machine hardly moves such a count. It leaves out the kernel and cache misses.
 */

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../harness/addresses.js'
import { waitUntil } from '../harness/processes.js'
import { listProcessTree, startProgram, stopProgram } from './servers.js'
import type { Connections } from './wrk.js'

const coldRequests = 10_000
/** V8 has optimized the path of a request after this many more. They are not counted. */
const warmUpRequests = 60_000
const warmRequests = 5_000
const clientCount = 8
const timeoutMs = 30 * 60_000

/** Valgrind is about this much slower. The clocks are too, or every guard would see an overload. */
const slowdown = 50
/** Otherwise V8 compiles and collects in threads, which finish at a different request each time. */
const nodeFlags = ['--single-threaded']

const app = fileURLToPath(new URL('served/hello.mjs', import.meta.url))

export interface InstructionCounts {
  /** Of the process that runs the app, until it listens. */
  readonly start: number
  /** Of all processes, for each of the first requests, including compilation. */
  readonly cold: number
  /** The same after the warm-up. */
  readonly warm: number
}

/** `launcher` comes between node and the app: nothing for plain node, or preforkd and its flags. */
export async function countInstructions(
  launcher: readonly string[],
  connections: Connections,
): Promise<InstructionCounts> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-instructions-'))
  const port = await freePort()
  const env = { APP_PORT: `${port}`, LISTENING_FILE: join(folder, 'listening') }
  writeFileSync(env.LISTENING_FILE, '')
  const valgrind = ['valgrind', '--quiet', '--tool=callgrind', '--trace-children=yes']
  const output = `--callgrind-out-file=${folder}/%p`
  const node = [process.execPath, ...nodeFlags, ...launcher, app]
  const faketime = ['faketime', '-m', '-f', `+0 x${1 / slowdown}`]
  const program = startProgram([...faketime, ...valgrind, output, ...node], env, folder)
  try {
    const isListening = () => {
      if (program.exit !== undefined) throw new Error(`the server exited:\n${program.outputTail}`)
      return statSync(env.LISTENING_FILE).size > 0
    }
    await waitUntil(isListening, 'the app to listen', timeoutMs)
    // The first process is faketime.
    const pids = listProcessTree(program).slice(1)
    const start = dumpCounts(pids, folder, 1).at(-1) as number
    await sendRequests(port, connections, coldRequests)
    const cold = sum(dumpCounts(pids, folder, 2)) / coldRequests
    for (const pid of pids) commandValgrind(pid, 'instrumentation', 'off')
    await sendRequests(port, connections, warmUpRequests)
    for (const pid of pids) commandValgrind(pid, 'instrumentation', 'on')
    await sendRequests(port, connections, warmRequests)
    return { start, cold, warm: sum(dumpCounts(pids, folder, 3)) / warmRequests }
  } finally {
    await stopProgram(program)
    rmSync(folder, { recursive: true, force: true })
  }
}

/** The instructions of each process since its previous dump. */
function dumpCounts(pids: readonly number[], folder: string, dumpNumber: number): number[] {
  return pids.map((pid) => {
    commandValgrind(pid, 'dump')
    const dump = readFileSync(join(folder, `${pid}.${dumpNumber}`), 'latin1')
    const count = /^totals: (\d+)/m.exec(dump)?.[1]
    if (count === undefined) throw new Error(`valgrind wrote no count for the process ${pid}`)
    return Number(count)
  })
}

function commandValgrind(pid: number, ...command: string[]): void {
  execFileSync('vgdb', [`--pid=${pid}`, ...command], { stdio: 'ignore', timeout: timeoutMs })
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0)
}

/** Sends exactly `count` requests, which wrk cannot. Rejects unless all are answered. */
async function sendRequests(port: number, connections: Connections, count: number): Promise<void> {
  const header = connections === 'new' ? 'Connection: close\r\n' : ''
  const request = `GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n${header}\r\n`
  let unsent = count
  const useConnection = async () => {
    const socket = connect({ port, host: '127.0.0.1', signal: AbortSignal.timeout(timeoutMs) })
    let response = ''
    unsent--
    socket.write(request)
    for await (const chunk of socket) {
      response += chunk
      if (!response.endsWith('hello world\n')) continue
      if (unsent === 0 || response.includes('Connection: close')) return
      response = ''
      unsent--
      socket.write(request)
    }
    throw new Error(`a request got no complete response: ${JSON.stringify(response)}`)
  }
  const runClient = async () => {
    while (unsent > 0) await useConnection()
  }
  await Promise.all(Array.from({ length: clientCount }, runClient))
}
