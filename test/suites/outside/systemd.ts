/** Scenarios for the units in examples/systemd, under a real systemd and constant load. */

import { readFileSync } from 'node:fs'
import { now } from '../../support/clients/http.js'
import { isAlive, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { LoadClients } from './clients.js'
import { systemdRootfs } from './debian-rootfs.js'
import { type Outcome, runUnderLoad, type Scenario } from './scenario.js'
import { SystemdContainer } from './systemd-container.js'

interface SystemdScenario {
  readonly name: string
  readonly title: string
  /** Extra settings for the service unit. */
  readonly settings?: () => string
  /** Do not start the service: the first clients trigger socket activation. */
  readonly socketActivated?: true
  readonly run: (container: SystemdContainer, clients: LoadClients) => Promise<Outcome>
}

const service = 'preforkd.service'

/** Runs an action three times, and reports how long each took. */
async function runThreeTimes(
  clients: LoadClients,
  action: () => Promise<unknown>,
): Promise<Outcome> {
  const times: number[] = []
  for (let round = 0; round < 3; round++) {
    const startedAt = performance.now()
    await action()
    times.push(Math.round(performance.now() - startedAt))
    await clients.waitForResponses(100, 'answers')
  }
  return { seen: `3 times, in ${times.join(', ')} ms` }
}

/** Reloads the service, and waits until all old kids have exited. */
async function reload(container: SystemdContainer): Promise<void> {
  const parent = await container.property('MainPID')
  const oldPids = container.pids()
  await container.exec('systemctl', 'reload', service)
  await waitUntil(() => oldPids.filter(isAlive).length === 1, 'the old kids to go')
  if ((await container.property('MainPID')) !== parent) throw new Error('another main process')
}

/** Upgrades the service, and waits until all old processes have exited. */
async function upgrade(container: SystemdContainer): Promise<void> {
  const parent = await container.property('MainPID')
  const oldPids = container.pids()
  await container.exec('systemctl', 'kill', '--kill-whom=main', '--signal=USR2', service)
  await waitUntil(() => !oldPids.some(isAlive), 'the old processes to go')
  if ((await container.property('MainPID')) === parent) throw new Error('the same main process')
  const status = await container.exec('systemctl', 'status', service)
  if (!status.includes('Active: active (running)')) throw new Error(status)
}

/**
 * Sends the parent a signal that makes systemd restart the service, while slow requests are in
 * flight.
 */
async function signalAndAwaitRestart(
  container: SystemdContainer,
  clients: LoadClients,
  name: 'KILL' | 'STOP',
) {
  const oldPids = container.pids()
  for (let client = 0; client < 10; client++) clients.send('/slower')
  await clients.waitForResponses(10, 'answers')
  await container.exec('systemctl', 'kill', '--kill-whom=main', `--signal=${name}`, service)
  await waitUntil(() => !oldPids.every(isAlive), 'the parent to end')
  const startedAt = now()
  await waitUntil(() => !oldPids.some(isAlive), 'the kids to end')
  const endedAt = now()
  await clients.waitForResponses(100, 'answers')
  return { from: startedAt, to: endedAt }
}

/** The settings from docs/reference/systemd.md: keep the --check step, and let systemd send SIGHUP itself. */
function notifyReloadSettings(): string {
  const unit = readFileSync('examples/systemd/preforkd.service', 'utf8')
  const checkLine = /^ExecReload=.* --check .*$/m.exec(unit)?.[0]
  if (checkLine === undefined) throw new Error('the unit has no check')
  return `Type=notify-reload\nExecReload=\n${checkLine}`
}

/** Reloads while the app cannot be loaded: the old kids must go on. */
async function reloadWithBrokenHandler(
  container: SystemdContainer,
  clients: LoadClients,
): Promise<Outcome> {
  const oldPids = container.pids()
  container.write('/srv/preforkd/server.js', 'a fault')
  const hasFailed = await container.exec('systemctl', 'reload', service).then(
    () => false,
    () => true,
  )
  await clients.waitForResponses(200, 'answers')
  if (!hasFailed) throw new Error('the reload did not fail')
  if (!oldPids.every(isAlive)) throw new Error('an old process has ended')
  return { seen: `the reload fails; all ${oldPids.length} processes go on` }
}

/** The hardening settings that docs/reference/systemd.md suggests. */
function hardeningSettings(): string {
  const page = readFileSync('docs/reference/systemd.md', 'utf8')
  const lines = /further:\n\n```ini\n(.*?)\n```/s.exec(page)?.[1]
  if (lines === undefined)
    throw new Error('docs/reference/systemd.md has no lines that limit the service')
  return lines
}

const scenarioDefinitions: readonly SystemdScenario[] = [
  {
    name: 'activation',
    title: 'the first clients start the service',
    socketActivated: true,
    async run(container, clients) {
      const before = await container.tryExec('systemctl', 'is-active', service)
      if (before !== 'inactive') throw new Error(`the service is ${before} before any client`)
      const startedAt = performance.now()
      for (let client = 0; client < 20; client++) clients.send('/fast')
      await waitUntil(() => clients.ledger.sums.answered > 0, 'the first answer')
      const elapsedMs = Math.round(performance.now() - startedAt)
      // The first kid responds before the last one is up.
      const isActive = async () =>
        (await container.tryExec('systemctl', 'is-active', service)) === 'active'
      await waitUntil(isActive, 'the service to be active')
      return { seen: `${before}, then active; first answer after ${elapsedMs} ms` }
    },
  },
  {
    name: 'reload',
    title: 'reload, Type=notify',
    run: (container, clients) => runThreeTimes(clients, () => reload(container)),
  },
  {
    name: 'notify-reload',
    title: 'reload, Type=notify-reload',
    settings: notifyReloadSettings,
    run: (container, clients) => runThreeTimes(clients, () => reload(container)),
  },
  {
    name: 'fault',
    title: 'reload with a broken app',
    run: reloadWithBrokenHandler,
  },
  {
    name: 'notify-fault',
    title: 'reload with a faulty handler, Type=notify-reload',
    settings: notifyReloadSettings,
    run: reloadWithBrokenHandler,
  },
  {
    name: 'upgrade',
    title: 'upgrade by USR2, WatchdogSec=2s',
    // The new parent must take over the watchdog.
    settings: () => 'WatchdogSec=2s',
    async run(container, clients) {
      const { seen } = await runThreeTimes(clients, () => upgrade(container))
      return { seen: `${seen}; ${await container.property('NRestarts')} restarts` }
    },
  },
  {
    name: 'kill',
    title: 'upgrade by USR2, then the parent killed',
    async run(container, clients) {
      await upgrade(container)
      const outage = await signalAndAwaitRestart(container, clients, 'KILL')
      return { seen: `${await container.property('NRestarts')} restart`, outage }
    },
  },
  {
    name: 'upgrade-restart',
    title: 'upgrade by USR2, then restart',
    async run(container, clients) {
      await upgrade(container)
      await clients.waitForResponses(100, 'answers')
      return runThreeTimes(clients, () => container.exec('systemctl', 'restart', service))
    },
  },
  {
    name: 'watchdog',
    title: 'parent stopped by SIGSTOP, WatchdogSec=2s',
    settings: () => 'WatchdogSec=2s',
    async run(container, clients) {
      const outage = await signalAndAwaitRestart(container, clients, 'STOP')
      return { seen: `${await container.property('NRestarts')} restart`, outage }
    },
  },
  {
    name: 'stop',
    title: 'stop, then socket activation starts it again',
    run: (container, clients) =>
      runThreeTimes(clients, () => container.exec('systemctl', 'stop', service)),
  },
  {
    name: 'restart',
    title: 'restart',
    run: (container, clients) =>
      runThreeTimes(clients, () => container.exec('systemctl', 'restart', service)),
  },
  {
    name: 'outage',
    title: 'no start for 12 s: a broken app',
    async run(container, clients) {
      const path = '/srv/preforkd/server.js'
      container.write(path, 'a fault')
      await container.tryExec('systemctl', 'restart', service)
      // Long enough for more failed starts than systemd allows by default.
      await letTimePass(12_000)
      container.write(path, readFileSync('test/suites/outside/service.cjs', 'utf8'))
      await clients.waitForResponses(100, 'answers')
      return { seen: `${await container.property('NRestarts')} restarts` }
    },
  },
  {
    name: 'hardening',
    title: 'reload with all hardening settings',
    settings: hardeningSettings,
    run: (container, clients) => runThreeTimes(clients, () => reload(container)),
  },
]

/** The pool size, and a state directory in which the handlers record their requests. */
const loadSettings = `Environment=PREFORKD_KIDS=3 PREFORKD_SLOTS=16 HOST_FOLDER=/var/lib/ledger
StateDirectory=ledger`

export const systemdScenarios: readonly Scenario[] = scenarioDefinitions.map((definition) => ({
  name: `systemd/${definition.name}`,
  title: definition.title,
  needs: ['nsenter', 'apt-get', 'dpkg-deb'],
  testsPreforkd: true,
  prepare: systemdRootfs,
  async run({ rate, atEnd }) {
    const container = new SystemdContainer(systemdRootfs())
    atEnd(() => container.end())
    await container.boot()
    await container.addDropIn('load', loadSettings)
    if (definition.settings !== undefined)
      await container.addDropIn('scenario', definition.settings())
    await container.exec('systemctl', 'enable', '--now', 'preforkd.socket')
    const targets = [{ kind: 'tcp', name: 'web', host: '127.0.0.1', port: 8000 }] as const
    // Every tenth request takes a second, so some are always in flight.
    const plan = { seconds: 180, keepAlive: false, postEvery: 3, slow: 0.1, expectEcho: true }
    if (!definition.socketActivated)
      await container.exec('systemctl', 'enable', '--now', 'preforkd.service')
    const clients = new LoadClients({
      to: targets,
      rate: definition.socketActivated ? 0 : rate,
      ...plan,
    })
    if (!definition.socketActivated)
      await clients.waitForResponses(100, 'answers before anything happens')
    return runUnderLoad(clients, [container], () => definition.run(container, clients))
  },
}))
