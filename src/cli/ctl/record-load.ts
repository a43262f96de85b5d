/**
 * `preforkd ctl record`: records the cost of a running server's requests, for `preforkd simulate
 * --from`.
 */

import { setTimeout as delay } from 'node:timers/promises'
import type { KidReport } from '../../features/admin/report/report.js'
import { recordingHeader } from '../../protocol/load-recording.js'
import { type ControlClient, RequestRefusedError } from './client.js'
import { requireRedirectedOutput, type WriteOutput, withKidInspector } from './inspect.js'

/** How often to poll for new kids. */
const pollIntervalMs = 1_000
/** Extra time for a kid to deliver its last records, because its event loop may be blocked. */
const deliveryGraceMs = 2_000

/** One request: its arrival time, its CPU time and its waiting time, all in milliseconds. */
type RequestCost = readonly [at: number, cpu: number, wait: number]

/*
 * The script that runs inside a kid for `durationMs`. It sends lines of records, and an empty
 * string at the end. CPU time cannot be attributed to one request, so all requests in flight share
 * it equally. `share` accumulates the CPU time per request.
 */
const recorderScript = (name: string, durationMs: number) => `((tell) => {
  const { subscribe, unsubscribe } = require('node:diagnostics_channel')
  const now = () => performance.timeOrigin + performance.now()
  const used = () => {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1000
  }
  let [open, share, last, lines] = [0, 0, used(), '']
  const pass = () => {
    const before = last
    last = used()
    if (open > 0) share += (last - before) / open
  }
  const begin = ({ response }) => {
    pass()
    open++
    const [came, before] = [now(), share]
    response.once('close', () => {
      pass()
      open--
      const cpu = share - before
      const wait = Math.max(0, now() - came - cpu)
      lines += came.toFixed(3) + ' ' + cpu.toFixed(3) + ' ' + wait.toFixed(3) + '\\n'
    })
  }
  const flush = () => {
    if (lines !== '') tell(lines)
    lines = ''
  }
  const timer = setInterval(flush, 1000).unref()
  process.once('exit', flush)
  subscribe('http.server.request.start', begin)
  setTimeout(() => {
    unsubscribe('http.server.request.start', begin)
    process.off('exit', flush)
    clearInterval(timer)
    flush()
    delete globalThis.${name}
    tell('')
  }, ${durationMs}).unref()
})(${name})`

/**
 * Records the HTTP requests that all kids serve within `seconds`.
 * @throws UsageError, RequestRefusedError
 */
export async function saveLoadRecording(
  control: ControlClient,
  seconds: number,
  write: WriteOutput,
): Promise<void> {
  requireRedirectedOutput('record')
  const end = performance.now() + 1_000 * seconds
  const costs: RequestCost[] = []
  const kids = new Map<number, Promise<unknown>>()
  for (let remainingMs = 1_000 * seconds; remainingMs > 0; remainingMs = end - performance.now()) {
    for (const { number, state } of await control.get<KidReport[]>('/kids')) {
      if (state === 'pending' || kids.has(number)) continue
      // A kid may exit meanwhile, or may not run Node.js.
      const failure = recordKidRequests(control, number, remainingMs, costs).catch(
        (error: unknown) => error,
      )
      kids.set(number, failure)
    }
    await delay(Math.min(remainingMs, pollIntervalMs))
  }
  const failures = (await Promise.all(kids.values())).filter((error) => error !== undefined)
  if (costs.length === 0) {
    if (failures.length === kids.size && kids.size > 0) throw failures[0]
    throw new RequestRefusedError(`no HTTP request completed within ${seconds} s`)
  }
  costs.sort(([a], [b]) => a - b)
  const [[first]] = costs as [RequestCost]
  write(`${recordingHeader}\n`)
  for (const [at, cpu, wait] of costs) write(`${(at - first).toFixed(3)} ${cpu} ${wait}\n`)
}

/** Records one kid for `durationMs` and appends its requests to `costs`. */
async function recordKidRequests(
  control: ControlClient,
  kid: number,
  durationMs: number,
  costs: RequestCost[],
) {
  const name = 'preforkdRecords'
  await withKidInspector(control, `${kid}`, 'record', async (client) => {
    const finishPromise = new Promise<void>((resolve) => {
      client.on('Runtime.bindingCalled', (message) => {
        const { params } = JSON.parse(message.toString()) as { params?: { payload?: unknown } }
        const lines = String(params?.payload ?? '').split('\n')
        if (lines.length === 1) resolve()
        for (const line of lines) {
          const cost = line.split(' ').map(Number)
          if (cost.length === 3 && cost.every((number) => number >= 0)) {
            costs.push(cost as unknown as RequestCost)
          }
        }
      })
    })
    await client.call('Runtime.addBinding', { name })
    const expression = recorderScript(name, Math.ceil(durationMs))
    await client.call('Runtime.evaluate', { expression, includeCommandLineAPI: true })
    const timedOut = delay(durationMs + deliveryGraceMs, undefined, { ref: false })
    await Promise.race([finishPromise, client.closed, timedOut])
  })
}
