/** `preforkd ctl record`: writes what requests cost a running server, for `preforkd simulate --from`. */

import { setTimeout as delay } from 'node:timers/promises'
import type { KidReport } from '../report/report.js'
import { type Control, RefusedError } from './ctl-client.js'
import { inspect, mustHaveFile, type Write } from './ctl-inspect.js'

/** The first line of a file with a recorded load. */
export const recordingOpens = 'preforkd-load 1'

/** How often, in milliseconds, to look for new kids. */
const lookEvery = 1_000
/** How much later than it should, in milliseconds, a kid may tell its last ones: perhaps it computes. */
const patience = 2_000

/** What a request was: when it came, its CPU time and how long it waited, in milliseconds. */
type Cost = readonly [at: number, cpu: number, wait: number]

/*
 * Runs in a kid, for so many milliseconds. Tells what it has seen in lines, and then an empty text. No one can say which
 * request the kid computes for, so those that are under way share its CPU time equally. `share` grows by what each of them
 * gets.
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

/** Writes the HTTP requests that all kids have served within so many seconds. @throws UsageError, RefusedError */
export async function saveLoad(control: Control, seconds: number, write: Write): Promise<void> {
  mustHaveFile('record')
  const end = performance.now() + 1_000 * seconds
  const costs: Cost[] = []
  const kids = new Map<number, Promise<unknown>>()
  for (let left = 1_000 * seconds; left > 0; left = end - performance.now()) {
    for (const { number, state } of await control.get<KidReport[]>('/kids')) {
      if (state === 'pending' || kids.has(number)) continue
      // A kid may end meanwhile, or be no program of Node.js.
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

/** Adds what a kid serves for so many milliseconds. */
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
