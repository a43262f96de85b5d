/**
 * Takes a server through its life under load, and prints the result as JSON. It runs next to the
 * server, because a sandbox without a network can be reached only from inside. See platforms.ts.
 */

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { Connection, fetchBody, now } from '../../support/clients/http.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import { isAlive, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { TestProcess } from '../../support/harness/test-process.js'
import { LoadClients } from './clients.js'
import { summarizeLoad } from './losses.js'
import type { Result } from './scenario.js'

export interface DriverPlan {
  /** Starts a server with two processes that serve platform-app.cjs. */
  readonly command: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** The maximum number of requests per second. */
  readonly rate: number
  /** Whether to verify that the user has no name, and can write nowhere. */
  readonly isRestricted: boolean
  /** How long to measure the idle parent. */
  readonly idleSeconds: number
}

export interface DriverResult extends Result {
  /** The idle parent's CPU time, in percent of a core. */
  readonly idlePercent: number
}

/** The network namespace is private, so the port is free. */
const port = 8_080
/** An emulated Node.js takes many seconds to start on a busy machine. */
const timeoutMs = 180_000
const maxOpenRequests = 8

const plan: DriverPlan = JSON.parse(process.argv[2] ?? '')
if (plan.isRestricted) {
  assert.throws(() => userInfo(), /ENOENT/)
  for (const folder of ['.', '/tmp', '/var/tmp', '/run']) {
    assert.throws(() => writeFileSync(`${folder}/preforkd-probe`, ''), /EROFS|EACCES/)
  }
}
const server = new TestProcess(plan.command, { env: { ...plan.env, PORT: `${port}` }, timeoutMs })
const target = resolveEndpoint(port)

/** The CPU time of all threads. /proc counts in ticks of 10 ms. */
function readCpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}

async function measureIdlePercent(): Promise<number> {
  const [cpuMs, startedAt] = [readCpuMs(server.pid), now()]
  await letTimePass(plan.idleSeconds * 1_000)
  return (100 * (readCpuMs(server.pid) - cpuMs)) / (now() - startedAt)
}

/** A fixed rate would overload a slow platform on a busy machine, until requests time out. */
function sendUnlessSaturated(clients: LoadClients): void {
  const { sent, open } = clients.ledger.sums
  if (open < maxOpenRequests) clients.send(sent % 5 === 0 ? '/slow' : '/fast')
}

/** Waits until two processes respond that are not among `oldPids`, and returns their pids. */
async function waitForTwoServing(clients: LoadClients, oldPids: readonly number[] = []) {
  const { entries } = clients.ledger
  const firstIndex = entries.length
  const newPids = () =>
    [...new Set(entries.slice(firstIndex).map(({ data }) => Number(data.release)))].filter(
      (pid) => pid > 0 && !oldPids.includes(pid),
    )
  await waitUntil(() => newPids().length >= 2, 'responses from two new processes', timeoutMs)
  return newPids()
}

/** Returns the time span in which the killed process may have lost requests. */
async function killAndReplace(clients: LoadClients, pid: number) {
  const from = now()
  process.kill(pid, 'SIGKILL')
  await server.logged(/^kid \d+ .*SIGKILL/)
  await waitForTwoServing(clients, [pid])
  return { from, to: now() }
}

/** Stops the server while it is serving requests. */
async function stopWithRequestsInFlight(): Promise<void> {
  const connections = Array.from({ length: 20 }, () => new Connection(target))
  const responses = connections.map((connection, number) =>
    connection.request({
      path: `/slow?${number}`,
      headers: { Connection: 'close' },
      timeout: timeoutMs,
    }),
  )
  await Promise.all(connections.map(({ connected }) => connected))
  // A client is connected before the server has its last ACK, which gVisor cannot wait for.
  await fetchBody(target, { path: '/fast?0', timeout: timeoutMs })
  assert.equal(await server.signalAndWait('SIGTERM'), 0)
  for (const { failed, status } of await Promise.all(responses)) assert.equal(failed ?? status, 200)
}

async function drive(): Promise<DriverResult> {
  await server.ready()
  const clients = new LoadClients({
    to: [target],
    rate: 0,
    seconds: 0,
    keepAlive: false,
    postEvery: 3,
    expectEcho: true,
  })
  const loadTimer = setInterval(() => sendUnlessSaturated(clients), 1_000 / plan.rate)
  const oldPids = await waitForTwoServing(clients)
  server.signal('SIGHUP')
  await server.logged(/^reloaded/)
  await waitUntil(() => !oldPids.some(isAlive), 'the old kids to exit', timeoutMs)
  const [victim = 0] = await waitForTwoServing(clients, oldPids)
  const outage = await killAndReplace(clients, victim)
  clearInterval(loadTimer)
  await clients.end()
  // Some seconds after the load has ended, V8's memory reducer collects the heap a few times.
  const settlingPercent = await measureIdlePercent()
  const idlePercent = await measureIdlePercent()
  await stopWithRequestsInFlight()

  // Only as many losses are explained as the parent has counted for the killed kid.
  const killedKidsCount = server.log.reduce(
    (sum, { lost = 0, unanswered = 0 }) => sum + Number(lost) + Number(unanswered),
    0,
  )
  clients.ledger.explain(
    'its kid was killed',
    ({ how, sentAt, endedAt = sentAt }) =>
      how !== 'refused' && endedAt >= outage.from && sentAt <= outage.to,
    killedKidsCount,
  )
  const seen = `the killed kid held ${killedKidsCount}; idle parent ${idlePercent.toFixed(2)} % of a core (${settlingPercent.toFixed(2)} % in the first ${plan.idleSeconds} s)`
  return { ...summarizeLoad(clients, []), seen, idlePercent }
}

try {
  process.stdout.write(`${JSON.stringify(await drive())}\n`, () => process.exit(0))
} catch (error) {
  console.error(error, server.outputTail)
  process.exit(1)
}
