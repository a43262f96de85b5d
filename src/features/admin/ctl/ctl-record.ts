/**
 * `preforkd ctl record`: records the cost of a running server's requests, for `preforkd simulate
 * --from`.
 */

import { setTimeout as delay } from 'node:timers/promises'
import type { KidReport } from '../report/report.js'
import { type Control, RefusedError } from './ctl-client.js'
import { inspect, mustHaveFile, type Write } from './ctl-inspect.js'

/** The first line of a load recording. */
export const recordingOpens = 'preforkd-load 1'

/** How often to poll for new kids. */
const lookEvery = 1_000
/** Extra time for a kid to deliver its last records, because its event loop may be blocked. */
const patience = 2_000

/** One request: its arrival time, its CPU time and its waiting time, all in milliseconds. */
type Cost = readonly [at: number, cpu: number, wait: number]

/*
 * The script that runs inside a kid for `durationMs`. It sends lines of records, and an empty
 * string at the end. CPU time cannot be attributed to one request, so all requests in flight share
 * it equally. `share` accumulates the CPU time per request.
 */
const recorder = (name: string, milliseconds: number) => `((tell) => {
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
  }, ${milliseconds}).unref()
})(${name})`

/**
 * Records the HTTP requests that all kids serve within `seconds`. @throws UsageError, RefusedError
 */
export async function saveLoad(control: Control, seconds: number, write: Write): Promise<void> {
  mustHaveFile('record')
  const end = performance.now() + 1_000 * seconds
  const costs: Cost[] = []
  const kids = new Map<number, Promise<unknown>>()
  for (let left = 1_000 * seconds; left > 0; left = end - performance.now()) {
    for (const { number, state } of await control.get<KidReport[]>('/kids')) {
      if (state === 'pending' || kids.has(number)) continue
      // A kid may exit meanwhile, or may not be a Node.js program.
      const failure = record(control, number, left, costs).catch((error: unknown) => error)
      kids.set(number, failure)
    }
    await delay(Math.min(left, lookEvery))
  }
  const failures = (await Promise.all(kids.values())).filter((error) => error !== undefined)
  if (costs.length === 0) {
    if (failures.length === kids.size && kids.size > 0) throw failures[0]
    throw new RefusedError(`no HTTP request completed within ${seconds} s`)
  }
  costs.sort(([a], [b]) => a - b)
  const [[first]] = costs as [Cost]
  write(`${recordingOpens}\n`)
  for (const [at, cpu, wait] of costs) write(`${(at - first).toFixed(3)} ${cpu} ${wait}\n`)
}

/** Records one kid for `durationMs` and appends its requests to `costs`. */
async function record(control: Control, kid: number, milliseconds: number, costs: Cost[]) {
  const name = 'preforkdRecords'
  await inspect(control, `${kid}`, 'record', async (client) => {
    const isOver = new Promise<void>((resolve) => {
      client.on('Runtime.bindingCalled', (message) => {
        const { params } = JSON.parse(message.toString()) as { params?: { payload?: unknown } }
        const lines = String(params?.payload ?? '').split('\n')
        if (lines.length === 1) resolve()
        for (const line of lines) {
          const cost = line.split(' ').map(Number)
          if (cost.length === 3 && cost.every((number) => number >= 0)) {
            costs.push(cost as unknown as Cost)
          }
        }
      })
    })
    await client.ask('Runtime.addBinding', { name })
    const expression = recorder(name, Math.ceil(milliseconds))
    await client.ask('Runtime.evaluate', { expression, includeCommandLineAPI: true })
    const isLate = delay(milliseconds + patience, undefined, { ref: false })
    await Promise.race([isOver, client.closed, isLate])
  })
}
