/** Scenarios for the units in examples/systemd, under a real systemd and constant load. */

import { readFileSync } from 'node:fs'
import { now } from '../clients/http.js'
import { isAlive, pass, until } from '../harness/processes.js'
import { Clients } from './clients.js'
import { Machine } from './machine.js'
import { type Outcome, type Scenario, under } from './scenario.js'
import { debianTree } from './tree.js'

interface Story {
  readonly name: string
  readonly title: string
  /** Extra settings for the service unit. */
  readonly settings?: () => string
  /** Do not start the service: the first clients trigger socket activation. */
  readonly first?: true
  readonly tell: (machine: Machine, clients: Clients) => Promise<Outcome>
}

const service = 'preforkd.service'

/** Runs an action three times, and reports how long each took. */
async function thrice(clients: Clients, act: () => Promise<unknown>): Promise<Outcome> {
  const times: number[] = []
  for (let time = 0; time < 3; time++) {
    const begun = performance.now()
    await act()
    times.push(Math.round(performance.now() - begun))
    await clients.get(100, 'answers')
  }
  return { seen: `3 times, in ${times.join(', ')} ms` }
}

/** Reloads the service, and waits until all old kids have exited. */
async function reload(machine: Machine): Promise<void> {
  const parent = await machine.property('MainPID')
  const old = machine.pids()
  await machine.do('systemctl', 'reload', service)
  await until(() => old.filter(isAlive).length === 1, 'the old kids to go')
  if ((await machine.property('MainPID')) !== parent) throw new Error('another main process')
}

/** Upgrades the service, and waits until all old processes have exited. */
async function upgrade(machine: Machine): Promise<void> {
  const parent = await machine.property('MainPID')
  const old = machine.pids()
  await machine.do('systemctl', 'kill', '--kill-whom=main', '--signal=USR2', service)
  await until(() => !old.some(isAlive), 'the old processes to go')
  if ((await machine.property('MainPID')) === parent) throw new Error('the same main process')
  const status = await machine.do('systemctl', 'status', service)
  if (!status.includes('Active: active (running)')) throw new Error(status)
}

/**
 * Sends the parent a signal that makes systemd restart the service, while slow requests are in
 * flight.
 */
async function restarts(machine: Machine, clients: Clients, name: 'KILL' | 'STOP') {
  const old = machine.pids()
  for (let client = 0; client < 10; client++) clients.ask('/slower')
  await clients.get(10, 'answers')
  await machine.do('systemctl', 'kill', '--kill-whom=main', `--signal=${name}`, service)
  await until(() => !old.every(isAlive), 'the parent to end')
  const from = now()
  await until(() => !old.some(isAlive), 'the kids to end')
  const to = now()
  await clients.get(100, 'answers')
  return { from, to }
}

/** The settings from docs/systemd.md: keep the --check step, and let systemd send SIGHUP itself. */
function notifyReload(): string {
  const unit = readFileSync('examples/systemd/preforkd.service', 'utf8')
  const check = /^ExecReload=.* --check .*$/m.exec(unit)?.[0]
  if (check === undefined) throw new Error('the unit has no check')
  return `Type=notify-reload\nExecReload=\n${check}`
}

/** Reloads while the app cannot be loaded: the old kids must go on. */
async function reloadFault(machine: Machine, clients: Clients): Promise<Outcome> {
  const old = machine.pids()
  machine.write('/srv/preforkd/server.js', 'a fault')
  const failed = await machine.do('systemctl', 'reload', service).then(
    () => false,
    () => true,
  )
  await clients.get(200, 'answers')
  if (!failed) throw new Error('the reload did not fail')
  if (!old.every(isAlive)) throw new Error('an old process has ended')
  return { seen: `the reload fails; all ${old.length} processes go on` }
}

/** The hardening settings that docs/systemd.md suggests. */
function hardening(): string {
  const page = readFileSync('docs/systemd.md', 'utf8')
  const lines = /further:\n\n```ini\n(.*?)\n```/s.exec(page)?.[1]
  if (lines === undefined) throw new Error('docs/systemd.md has no lines that limit the service')
  return lines
}

const stories: readonly Story[] = [
  {
    name: 'activation',
    title: 'the first clients start the service',
    first: true,
    async tell(machine, clients) {
      const before = await machine.try('systemctl', 'is-active', service)
      if (before !== 'inactive') throw new Error(`the service is ${before} before any client`)
      const begun = performance.now()
      for (let client = 0; client < 20; client++) clients.ask('/fast')
      await until(() => clients.ledger.sums.answered > 0, 'the first answer')
      const took = Math.round(performance.now() - begun)
      // The first kid responds before the last one is up.
      const isActive = async () =>
        (await machine.try('systemctl', 'is-active', service)) === 'active'
      await until(isActive, 'the service to be active')
      return { seen: `${before}, then active; first answer after ${took} ms` }
    },
  },
  {
    name: 'reload',
    title: 'reload, Type=notify',
    tell: (machine, clients) => thrice(clients, () => reload(machine)),
  },
  {
    name: 'notify-reload',
    title: 'reload, Type=notify-reload',
    settings: notifyReload,
    tell: (machine, clients) => thrice(clients, () => reload(machine)),
  },
  {
    name: 'fault',
    title: 'reload with a broken app',
    tell: reloadFault,
  },
  {
    name: 'notify-fault',
    title: 'reload with a faulty handler, Type=notify-reload',
    settings: notifyReload,
    tell: reloadFault,
  },
  {
    name: 'upgrade',
    title: 'upgrade by USR2, WatchdogSec=2s',
    // The new parent must take over the watchdog.
    settings: () => 'WatchdogSec=2s',
    async tell(machine, clients) {
      const { seen } = await thrice(clients, () => upgrade(machine))
      return { seen: `${seen}; ${await machine.property('NRestarts')} restarts` }
    },
  },
  {
    name: 'kill',
    title: 'upgrade by USR2, then the parent killed',
    async tell(machine, clients) {
      await upgrade(machine)
      const harm = await restarts(machine, clients, 'KILL')
      return { seen: `${await machine.property('NRestarts')} restart`, harm }
    },
  },
  {
    name: 'upgrade-restart',
    title: 'upgrade by USR2, then restart',
    async tell(machine, clients) {
      await upgrade(machine)
      await clients.get(100, 'answers')
      return thrice(clients, () => machine.do('systemctl', 'restart', service))
    },
  },
  {
    name: 'watchdog',
    title: 'parent stopped by SIGSTOP, WatchdogSec=2s',
    settings: () => 'WatchdogSec=2s',
    async tell(machine, clients) {
      const harm = await restarts(machine, clients, 'STOP')
      return { seen: `${await machine.property('NRestarts')} restart`, harm }
    },
  },
  {
    name: 'stop',
    title: 'stop, then socket activation starts it again',
    tell: (machine, clients) => thrice(clients, () => machine.do('systemctl', 'stop', service)),
  },
  {
    name: 'restart',
    title: 'restart',
    tell: (machine, clients) => thrice(clients, () => machine.do('systemctl', 'restart', service)),
  },
  {
    name: 'outage',
    title: 'no start for 12 s: a broken app',
    async tell(machine, clients) {
      const path = '/srv/preforkd/server.js'
      machine.write(path, 'a fault')
      await machine.try('systemctl', 'restart', service)
      // Long enough for more failed starts than systemd allows by default.
      await pass(12_000)
      machine.write(path, readFileSync('test/outside/service.cjs', 'utf8'))
      await clients.get(100, 'answers')
      return { seen: `${await machine.property('NRestarts')} restarts` }
    },
  },
  {
    name: 'hardening',
    title: 'reload with all hardening settings',
    settings: hardening,
    tell: (machine, clients) => thrice(clients, () => reload(machine)),
  },
]

/** The pool size, and a state directory in which the handlers record their requests. */
const load = `Environment=PREFORKD_KIDS=3 PREFORKD_SLOTS=16 HOST_FOLDER=/var/lib/ledger
StateDirectory=ledger`

export const underSystemd: readonly Scenario[] = stories.map((story) => ({
  name: `systemd/${story.name}`,
  title: story.title,
  needs: ['nsenter', 'apt-get', 'dpkg-deb'],
  isOurs: true,
  prepare: debianTree,
  async run({ rate, atEnd }) {
    const machine = new Machine(debianTree())
    atEnd(() => machine.end())
    await machine.boot()
    await machine.set('load', load)
    if (story.settings !== undefined) await machine.set('scenario', story.settings())
    await machine.do('systemctl', 'enable', '--now', 'preforkd.socket')
    const to = [{ kind: 'tcp', name: 'web', host: '127.0.0.1', port: 8000 }] as const
    // Every tenth request takes a second, so some are always in flight.
    const plan = { seconds: 180, keeps: false, posts: 3, slow: 0.1, echoes: true }
    if (!story.first) await machine.do('systemctl', 'enable', '--now', 'preforkd.service')
    const clients = new Clients({ to, rate: story.first ? 0 : rate, ...plan })
    if (!story.first) await clients.get(100, 'answers before anything happens')
    return under(clients, [machine], () => story.tell(machine, clients))
  },
}))
