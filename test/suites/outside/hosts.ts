/** Scenarios with three hosts behind a load balancer, under constant load. */

import { now } from '../../support/clients/http.js'
import { letTimePass, signal } from '../../support/harness/processes.js'
import { Balancer, type BalancerName } from './balancer.js'
import { LoadClients } from './clients.js'
import { Host, type ServerName } from './host.js'
import { addressAt, createNetwork, type HostName, setLinkUp } from './network.js'
import { type Outcome, runUnderLoad, type Scenario } from './scenario.js'

interface TestBed {
  readonly hosts: readonly Host[]
  /** The host that single-host faults are applied to. */
  readonly victim: Host
  readonly balancer: Balancer
  readonly clients: LoadClients
}

interface HostScenario {
  readonly name: string
  readonly title: string
  /** A host that is absent at the start. */
  readonly lateHost?: HostName
  /** Most scenarios need the balancer's view of host health, which nginx does not expose. */
  readonly alsoBehindNginx?: true
  readonly run: (testBed: TestBed) => Promise<Outcome>
}

/** Waits until clients get responses from a release that only this host has. */
async function waitUntilServing(host: Host, { balancer, clients }: TestBed, release: string) {
  if (balancer.name === 'haproxy') await balancer.waitForHealth(host.name, true)
  await clients.waitForResponses(20, `answers of ${release}`, (info) => info.release === release)
}

/** If each request blocks this long, two kids cannot serve their third of the load. */
const overloadBlockMs = 80

const scenarioDefinitions: readonly HostScenario[] = [
  {
    name: 'reload',
    title: 'a rolling deploy to all hosts, by reload',
    alsoBehindNginx: true,
    async run(testBed) {
      for (const host of testBed.hosts) {
        const release = `new-${host.name}`
        host.deploy(release)
        await host.reload()
        await waitUntilServing(host, testBed, release)
      }
      return {}
    },
  },
  {
    name: 'replace',
    title: 'a rolling deploy to all hosts, by stop and start',
    alsoBehindNginx: true,
    async run(testBed) {
      for (const host of testBed.hosts) {
        const release = `new-${host.name}`
        // preforkd announces its stop to the balancer. node:cluster refuses clients at once and may
        // reset one, so drain it first.
        if (host.kind === 'cluster') await testBed.balancer.setEnabled(host.name, false)
        await host.server.signalAndWait('SIGTERM')
        host.deploy(release)
        await host.start()
        if (host.kind === 'cluster') await testBed.balancer.setEnabled(host.name, true)
        await waitUntilServing(host, testBed, release)
      }
      return {}
    },
  },
  {
    name: 'overload',
    title: 'a host that is too slow for its share',
    async run(testBed) {
      const { victim: host, clients } = testBed
      host.deploy('slow', overloadBlockMs)
      await host.reload()
      const startedAt = now()
      await clients.waitForResponses(1_500, 'during the overload')
      const duringOverload = clients.ledger.entries.filter(({ sentAt }) => sentAt >= startedAt)
      const share =
        duringOverload.filter(({ data }) => data.by === host.name).length / duringOverload.length
      const slowShare =
        duringOverload.filter(({ took = 0 }) => took > 1_000).length / duringOverload.length
      host.deploy('quick')
      await host.reload()
      await waitUntilServing(host, testBed, 'quick')
      const formatPercent = (part: number) => `${Math.round(100 * part)} %`
      return {
        seen: `its share ${formatPercent(share)}; ${formatPercent(slowShare)} of all took over 1 s`,
      }
    },
  },
  {
    name: 'hang',
    title: 'a host whose kids hang',
    async run({ victim: host, clients }) {
      const startedAt = now()
      const hangingKids = host.server.kids
      for (const pid of hangingKids) process.kill(pid, 'SIGUSR2')
      const byHost = clients.waitForResponses(20, `by ${host.name}`, ({ by }) => by === host.name)
      const recoveredByItself = await Promise.race([byHost.then(() => true), letTimePass(15_000)])
      // If it did not recover, do what an operator would have to do.
      if (!recoveredByItself) for (const pid of hangingKids) await signal(pid, 'SIGKILL')
      await byHost
      const endedAt = now()
      const seen = recoveredByItself
        ? `it served again after ${Math.round(endedAt - startedAt)} ms`
        : 'it did not recover by itself'
      return { outage: { host: host.name, from: startedAt, to: endedAt }, seen }
    },
  },
  {
    name: 'kill',
    title: 'a host whose server is killed and restarted',
    async run(testBed) {
      const { victim: host, balancer, clients } = testBed
      const startedAt = now()
      await host.server.signalAndWait('SIGKILL')
      await balancer.waitForHealth(host.name, false)
      const endedAt = now()
      await clients.waitForResponses(300, 'without it')
      host.deploy('again')
      await host.start()
      await waitUntilServing(host, testBed, 'again')
      return { outage: { host: host.name, from: startedAt, to: endedAt } }
    },
  },
  {
    name: 'cut',
    title: 'a host that loses its network and comes back',
    async run({ victim: host, balancer, clients }) {
      const startedAt = now()
      setLinkUp(host.name, false)
      await balancer.waitForHealth(host.name, false)
      const endedAt = now()
      await clients.waitForResponses(300, 'without it')
      setLinkUp(host.name, true)
      await clients.waitForResponses(20, `by ${host.name}`, ({ by }) => by === host.name)
      return {
        outage: { host: host.name, from: startedAt, to: endedAt },
        seen: `found after ${Math.round(endedAt - startedAt)} ms`,
      }
    },
  },
  {
    name: 'balancer',
    title: 'HAProxy reloaded three times',
    async run({ balancer, clients }) {
      for (let round = 0; round < 3; round++) {
        await balancer.reload()
        await clients.waitForResponses(300, 'after the reload')
      }
      return {}
    },
  },
  {
    name: 'add',
    title: 'a third host added',
    lateHost: 'three',
    async run(testBed) {
      const [, , host] = testBed.hosts as [Host, Host, Host]
      await host.start()
      testBed.balancer.configure()
      await testBed.balancer.reload()
      await testBed.clients.waitForResponses(100, `by ${host.name}`, ({ by }) => by === host.name)
      return {}
    },
  },
]

function toScenario(
  definition: HostScenario,
  balancerName: BalancerName,
  servers: ServerName,
): Scenario {
  const { name, title, lateHost, run } = definition
  return {
    name: `hosts/${name}/${balancerName}/${servers}`,
    title: `${title}; ${servers} behind ${balancerName}`,
    needs: ['ip', balancerName],
    testsPreforkd: servers === 'preforkd',
    async run({ rate }) {
      createNetwork()
      const isNginx = balancerName === 'nginx'
      // nginx sends the PROXY protocol only for plain TCP upstreams.
      const flags = ['--proxy-protocol', 'off', '--trusted-proxies', 'loopback']
      const hosts = (['one', 'two', 'three'] as const).map(
        (host) => new Host(host, servers, isNginx ? flags : []),
      )
      const initialHosts = hosts.filter((host) => host.name !== lateHost)
      await Promise.all(initialHosts.map((host) => host.start()))
      const balancer = new Balancer(balancerName, servers)
      balancer.configure(lateHost)
      await balancer.start()
      if (!isNginx) for (const host of initialHosts) await balancer.waitForHealth(host.name, true)
      const targets = [addressAt('balancer', 80)]
      const clients = new LoadClients({
        to: targets,
        rate,
        seconds: 180,
        keepAlive: true,
        postEvery: 3,
        expectEcho: true,
      })
      await clients.waitForResponses(100, 'answers before anything happens')
      const victim = hosts[1] as Host
      return runUnderLoad(clients, hosts, async () => {
        const outcome = await run({ hosts, victim, balancer, clients })
        await clients.waitForResponses(100, 'answers after all')
        return outcome
      })
    },
  }
}

export const hostScenarios: readonly Scenario[] = scenarioDefinitions.flatMap((definition) =>
  (definition.alsoBehindNginx ? (['haproxy', 'nginx'] as const) : (['haproxy'] as const)).flatMap(
    (balancer) =>
      (['preforkd', 'cluster'] as const).map((servers) =>
        toScenario(definition, balancer, servers),
      ),
  ),
)
