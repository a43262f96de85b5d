/**
 * Counts the instructions that a server executes for a request, under valgrind. Other
 * load on the machine hardly moves such a count. It leaves out the kernel, cache misses and
 * V8's optimizing compilers.
 */

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../support/harness/addresses.js'
import { waitUntil } from '../support/harness/processes.js'
import { listProcessTree, startProgram, stopProgram } from './servers.js'
import {
  handlerArguments,
  requestHeaders,
  requestPath,
  type Traffic,
  trafficApps,
} from './traffic.js'

const requestsPerPass = 1_600
/** Each opens and closes its connections, so that the counted pass takes no path that is new to V8. */
const warmUpPasses = 5
/** As many as a worker has in the throughput benchmark. */
const clientCount = 16
const timeoutMs = 30 * 60_000

/**
 * Valgrind on a busy machine is about this much slower. The clocks are too, or every guard would
 * see an overload. The time scale covers the waits that the kernel measures.
 */
const slowdown = 500
const timeScale = 100
/**
 * In threads, V8 would finish compiling and collecting at a different request each time. The lower
 * thresholds shorten the warm-up.
 */
const nodeFlags = [
  '--single-threaded',
  '--invocation-count-for-maglev=100',
  '--invocation-count-for-turbofan=500',
  // In some runs, V8 decides that a connection's objects live long. Major GCs then dominate.
  '--no-allocation-site-pretenuring',
]
/** One late compilation would outweigh a whole layer. */
const withoutCompilers = [
  '--toggle-collect=v8::internal::Compiler::CompileOptimized*',
  '--collect-atstart=yes',
]

const servedPath = (file: string) => fileURLToPath(new URL(`served/${file}`, import.meta.url))

/**
 * Resolves to the instructions per request of each process, the parent first. `launcher` comes
 * between node and the app: nothing for plain node, or preforkd and its flags.
 */
export async function countInstructions(
  launcher: readonly string[],
  traffic: Traffic,
): Promise<number[]> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-instructions-'))
  const port = await freePort()
  const env = {
    PREFORKD_TIME_SCALE: `${timeScale}`,
    NODE_ENV: 'production',
    APP_PORT: `${port}`,
    LISTENING_FILE: join(folder, 'listening'),
  }
  writeFileSync(env.LISTENING_FILE, '')
  const valgrind = ['valgrind', '--quiet', '--tool=callgrind', '--trace-children=yes']
  const callgrind = ['--instr-atstart=no', ...withoutCompilers, `--callgrind-out-file=${folder}/%p`]
  const app = trafficApps[traffic.app]
  const served =
    'handler' in app && launcher.length > 0
      ? handlerArguments(servedPath(app.handler), port)
      : [servedPath(app.file)]
  const node = [process.execPath, ...nodeFlags, ...launcher, ...served]
  const faketime = ['faketime', '-m', '-f', `+0 x${1 / slowdown}`]
  const program = startProgram([...faketime, ...valgrind, ...callgrind, ...node], env, folder)
  try {
    const isListening = () => {
      if (program.exit !== undefined) throw new Error('the server has exited')
      return statSync(env.LISTENING_FILE).size > 0
    }
    await waitUntil(isListening, 'the app to listen', timeoutMs)
    // The first process is faketime.
    const pids = listProcessTree(program).slice(1)
    for (let pass = 0; pass < warmUpPasses; pass++)
      await sendRequests(port, traffic, requestsPerPass)
    for (const pid of pids) commandValgrind(pid, 'instrumentation', 'on')
    const countPass = async (dumpNumber: number) => {
      await sendRequests(port, traffic, requestsPerPass)
      return pids.map((pid) => dumpCount(pid, folder, dumpNumber) / requestsPerPass)
    }
    const [first, second] = [await countPass(1), await countPass(2)]
    // The lower of two, because one may contain a major GC or a late step of the start.
    return first.map((count, index) => Math.min(count, second[index] as number))
  } catch (cause) {
    throw new Error(`the count has failed. The server wrote:\n${program.outputTail}`, { cause })
  } finally {
    await stopProgram(program)
    rmSync(folder, { recursive: true, force: true })
  }
}

function dumpCount(pid: number, folder: string, dumpNumber: number): number {
  commandValgrind(pid, 'dump')
  const count = /^totals: (\d+)/m.exec(
    readFileSync(join(folder, `${pid}.${dumpNumber}`), 'latin1'),
  )?.[1]
  if (count === undefined) throw new Error(`valgrind wrote no count for the process ${pid}`)
  return Number(count)
}

function commandValgrind(pid: number, ...command: string[]): void {
  execFileSync('vgdb', [`--pid=${pid}`, ...command], { stdio: 'ignore', timeout: timeoutMs })
}

/** Sends exactly `count` requests, which wrk cannot. Rejects unless all are answered. */
async function sendRequests(
  port: number,
  { app, connections, endsWithReset }: Traffic,
  count: number,
): Promise<void> {
  const head = [`GET ${requestPath} HTTP/1.1`, 'Host: 127.0.0.1', ...requestHeaders(connections)]
  const request = app === 'echo' ? 'hello world\n' : `${head.join('\r\n')}\r\n\r\n`
  const responseEnd = app === 'echo' ? request : '"end":true}'
  let unsent = count
  const useConnection = async () => {
    const socket = connect({ port, host: '127.0.0.1', timeout: timeoutMs })
    socket.on('timeout', () => socket.destroy())
    let response = ''
    unsent--
    socket.write(request)
    for await (const chunk of socket) {
      response += chunk
      if (!response.endsWith(responseEnd)) continue
      if (endsWithReset) return void socket.resetAndDestroy()
      if (unsent === 0 || connections === 'new' || response.includes('Connection: close')) return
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
