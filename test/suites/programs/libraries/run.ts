/**
 * Reloads and stops apps whose libraries keep timers in the background. Neither may log a warning,
 * and a kid must exit within one period of the library's timer, plus a margin.
 */

import { copyFileSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  connectionTimers,
  normalizeCode,
} from '../../../../src/features/serving/pending-work/timers.js'
import { fetchBody } from '../../../support/clients/http.js'
import { freePorts } from '../../../support/harness/addresses.js'
import { waitUntil } from '../../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../../support/harness/test-process.js'
import { installedVersion, installManifest } from '../folder.js'
import { type DatabaseName, isInstalled, withDatabase } from './databases.js'

interface Library {
  readonly name: string
  readonly database?: DatabaseName
  readonly periodMs: number
}

/** Each comment names the timer. */
export const libraries: readonly Library[] = [
  // heartbeatFrequencyMS
  { name: 'mongodb', database: 'mongod', periodMs: 10_000 },
  // The app's schedule
  { name: 'node-cron', periodMs: 5_000 },
  // The check for connections beyond maxIdle
  { name: 'mysql2', database: 'mysqld', periodMs: 1_000 },
  // idleTimeoutMillis
  { name: 'pg', database: 'postgres', periodMs: 10_000 },
  // stalledInterval, the longest of a worker's three timers
  { name: 'bullmq', database: 'redis-server', periodMs: 30_000 },
]

const marginMs = 5_000
const timeoutMs = 90_000
const warnLevel = 40

/** Prints the results, and returns whether all have passed. */
export async function testLibraries(selected: readonly Library[]): Promise<boolean> {
  if (selected.length === 0) return true
  const manifest = readFileSync(new URL('./packages.json', import.meta.url), 'utf8')
  const folder = installManifest('preforkd-libraries', manifest)
  copyFileSync(new URL('./app.cjs', import.meta.url), join(folder, 'app.cjs'))
  const results = connectionTimers.map(({ library, code }) => checkCode(folder, library, code))
  for (const library of selected) {
    const { name, database } = library
    const testApps = (port: number) =>
      Promise.all([false, true].map((closes) => testApp(library, folder, port, closes)))
    if (database === undefined) results.push(...(await testApps(0)))
    else if (isInstalled(database)) results.push(...(await withDatabase(database, testApps)))
    else console.log(`skipped ${name}: ${database} is not on the PATH`)
  }
  return results.every(Boolean)
}

/** Whether a library still has the code by which a kid recognizes its timer. */
function checkCode(folder: string, library: string, code: string): boolean {
  const root = join(folder, 'node_modules', library)
  const isFound = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.js'))
    .some((file) =>
      normalizeCode(readFileSync(join(root, file), 'utf8')).includes(normalizeCode(code)),
    )
  console.log(
    `${isFound ? 'ok     ' : 'FAILED '} ${library} ${installedVersion(folder, library)} has ${code}`,
  )
  return isFound
}

async function testApp(
  { name, periodMs }: Library,
  cwd: string,
  databasePort: number,
  closes: boolean,
): Promise<boolean> {
  const port = await freePorts(1)
  const env = {
    PORT: `${port}`,
    LIBRARY: name,
    DATABASE_PORT: `${databasePort}`,
    CLOSES: closes ? 'yes' : '',
  }
  const command = [process.execPath, cliPath, '--no-config', '--kids', '1', 'app.cjs']
  const run = new TestProcess(command, { cwd, env, timeoutMs })
  const problems: string[] = []
  const figures: string[] = []
  try {
    for (const [step, durationMs] of Object.entries(await measureDrains(run, port, periodMs))) {
      figures.push(`${step} ${(durationMs / 1_000).toFixed(1)} s`)
      if (durationMs > periodMs + marginMs)
        problems.push(`the ${step} took more than ${(periodMs + marginMs) / 1_000} s`)
    }
  } catch (error) {
    problems.push(`${error}`)
  } finally {
    run.killAll()
  }
  for (const { level, event, msg } of run.log)
    if (level >= warnLevel && event !== 'security.running_as_root') problems.push(msg)
  const title = `${name} ${installedVersion(cwd, name)}, ${closes ? 'with' : 'without'} a SIGTERM listener`
  console.log(`${problems.length === 0 ? 'ok     ' : 'FAILED '} ${title}: ${figures.join(', ')}`)
  for (const problem of problems) console.log(`        ${problem}`)
  return problems.length === 0
}

/** Returns the milliseconds from each kid's last response to its exit. */
async function measureDrains(
  run: TestProcess,
  port: number,
  periodMs: number,
): Promise<Record<'reload' | 'stop', number>> {
  const lastResponseAt = new Map<number, number>()
  let servingPid = 0
  const sendRequestsUntil = (isDone: () => boolean, description: string) =>
    waitUntil(
      async () => {
        servingPid = Number(await fetchBody(port, '/'))
        lastResponseAt.set(servingPid, performance.now())
        return isDone()
      },
      description,
      timeoutMs,
    )
  // In production, the timers of the app's start have long been replaced by later ones.
  const serveOnePeriod = () => {
    const deadline = performance.now() + periodMs + 1_000
    return sendRequestsUntil(() => performance.now() > deadline, 'one period')
  }
  const sinceLastResponseMs = (pid: number) => performance.now() - (lastResponseAt.get(pid) ?? 0)

  await run.ready()
  await serveOnePeriod()
  const oldPid = servingPid
  run.signal('SIGHUP')
  await sendRequestsUntil(() => !run.kids.includes(oldPid), 'the exit of the old kid')
  const reload = sinceLastResponseMs(oldPid)
  await serveOnePeriod()
  const status = await run.signalAndWait('SIGTERM')
  if (status !== 0) throw new Error(`the stop ended with ${status}`)
  return { reload, stop: sinceLastResponseMs(servingPid) }
}
