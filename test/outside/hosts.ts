/** Scenarios with three hosts behind a load balancer, under constant load. */

import { now } from '../clients/http.js'
import { pass, signal } from '../harness/processes.js'
import { Balancer, type BalancerName } from './balancer.js'
import { Clients } from './clients.js'
import { Host, type ServerName } from './host.js'
import { type HostName, makeNetwork, placeOf, plug } from './network.js'
import { type Outcome, type Scenario, under } from './scenario.js'

interface Bed {
  readonly hosts: readonly Host[]
  /** The host that single-host faults are applied to. */
  readonly second: Host
  readonly balancer: Balancer
  readonly clients: Clients
}

interface Story {
  readonly name: string
  readonly title: string
  /** A host that is absent at the start. */
  readonly late?: HostName
  /** Most scenarios need the balancer's view of host health, which nginx does not expose. */
  readonly alsoBehindNginx?: true
  readonly tell: (bed: Bed) => Promise<Outcome>
}

/** Waits until clients get responses from a release that only this host has. */
async function serves(host: Host, { balancer, clients }: Bed, release: string) {
  if (balancer.name === 'haproxy') await balancer.finds(host.name, true)
  await clients.get(20, `answers of ${release}`, (told) => told.release === release)
}

/** If each request blocks this long, two kids cannot serve their third of the load. */
const tooLong = 80

const stories: readonly Story[] = [
  {
    name: 'reload',
    title: 'a rolling deploy to all hosts, by reload',
    alsoBehindNginx: true,
    async tell(bed) {
      for (const host of bed.hosts) {
        const release = `new-${host.name}`
        host.deploy(release)
        await host.reload()
        await serves(host, bed, release)
      }
      return {}
    },
  },
  {
    name: 'replace',
    title: 'a rolling deploy to all hosts, by stop and start',
    alsoBehindNginx: true,
    async tell(bed) {
      for (const host of bed.hosts) {
        const release = `new-${host.name}`
        // preforkd announces its stop to the balancer. node:cluster refuses clients at once and may
        // reset one, so drain it first.
        if (host.kind === 'cluster') await bed.balancer.sends(host.name, false)
        await host.server.endBy('SIGTERM')
        host.deploy(release)
        await host.start()
        if (host.kind === 'cluster') await bed.balancer.sends(host.name, true)
        await serves(host, bed, release)
      }
      return {}
    },
  },
  {
    name: 'overload',
    title: 'a host that is too slow for its share',
    async tell(bed) {
      const { second: host, clients } = bed
      host.deploy('slow', tooLong)
      await host.reload()
      const from = now()
      await clients.get(1_500, 'during the overload')
      const then = clients.ledger.entries.filter(({ sentAt }) => sentAt >= from)
      const share = then.filter(({ told }) => told.by === host.name).length / then.length
      const late = then.filter(({ took = 0 }) => took > 1_000).length / then.length
      host.deploy('quick')
      await host.reload()
      await serves(host, bed, 'quick')
      const percent = (part: number) => `${Math.round(100 * part)} %`
      return { seen: `its share ${percent(share)}; ${percent(late)} of all took over 1 s` }
    },
  },
  {
    name: 'hang',
    title: 'a host whose kids hang',
    async tell({ second: host, clients }) {
      const from = now()
      const hanging = host.server.kids
      for (const pid of hanging) process.kill(pid, 'SIGUSR2')
      const byHost = clients.get(20, `by ${host.name}`, ({ by }) => by === host.name)
      const byItself = await Promise.race([byHost.then(() => true), pass(15_000)])
      // If it did not recover, do what an operator would have to do.
      if (!byItself) for (const pid of hanging) await signal(pid, 'SIGKILL')
      await byHost
      const to = now()
      const seen = byItself
        ? `it served again after ${Math.round(to - from)} ms`
        : 'it did not recover by itself'
      return { harm: { host: host.name, from, to }, seen }
    },
  },
  {
    name: 'kill',
    title: 'a host whose server is killed and restarted',
    async tell(bed) {
      const { second: host, balancer, clients } = bed
      const from = now()
      await host.server.endBy('SIGKILL')
      await balancer.finds(host.name, false)
      const to = now()
      await clients.get(300, 'without it')
      host.deploy('again')
      await host.start()
      await serves(host, bed, 'again')
      return { harm: { host: host.name, from, to } }
    },
  },
  {
    name: 'cut',
    title: 'a host that loses its network and comes back',
    async tell({ second: host, balancer, clients }) {
      const from = now()
      plug(host.name, false)
      await balancer.finds(host.name, false)
      const to = now()
      await clients.get(300, 'without it')
      plug(host.name, true)
      await clients.get(20, `by ${host.name}`, ({ by }) => by === host.name)
      return {
        harm: { host: host.name, from, to },
        seen: `found after ${Math.round(to - from)} ms`,
      }
    },
  },
  {
    name: 'balancer',
    title: 'HAProxy reloaded three times',
    async tell({ balancer, clients }) {
      for (let time = 0; time < 3; time++) {
        await balancer.reload()
        await clients.get(300, 'after the reload')
      }
      return {}
    },
  },
  {
    name: 'add',
    title: 'a third host added',
    late: 'three',
    async tell(bed) {
      const [, , host] = bed.hosts as [Host, Host, Host]
      await host.start()
      bed.balancer.configure()
      await bed.balancer.reload()
      await bed.clients.get(100, `by ${host.name}`, ({ by }) => by === host.name)
      return {}
    },
  },
]

function scenarioOf(story: Story, balancerName: BalancerName, servers: ServerName): Scenario {
  const { name, title, late, tell } = story
  return {
    name: `hosts/${name}/${balancerName}/${servers}`,
    title: `${title}; ${servers} behind ${balancerName}`,
    needs: ['ip', balancerName],
    isOurs: servers === 'preforkd',
    async run({ rate }) {
      makeNetwork()
      const isNginx = balancerName === 'nginx'
      // nginx sends the PROXY protocol only for plain TCP upstreams.
      const flags = ['--proxy-protocol', 'off', '--trusted-proxies', 'loopback']
      const hosts = (['one', 'two', 'three'] as const).map(
        (host) => new Host(host, servers, isNginx ? flags : []),
      )
      const present = hosts.filter((host) => host.name !== late)
      await Promise.all(present.map((host) => host.start()))
      const balancer = new Balancer(balancerName, servers)
      balancer.configure(late)
      await balancer.start()
      if (!isNginx) for (const host of present) await balancer.finds(host.name, true)
      const to = [placeOf('balancer', 80)]
      const clients = new Clients({ to, rate, seconds: 180, keeps: true, posts: 3, echoes: true })
      await clients.get(100, 'answers before anything happens')
      const second = hosts[1] as Host
      return under(clients, hosts, async () => {
        const outcome = await tell({ hosts, second, balancer, clients })
        await clients.get(100, 'answers after all')
        return outcome
      })
    },
  }
}

export const onHosts: readonly Scenario[] = stories.flatMap((story) =>
  (story.alsoBehindNginx ? (['haproxy', 'nginx'] as const) : (['haproxy'] as const)).flatMap(
    (balancer) =>
      (['preforkd', 'cluster'] as const).map((servers) => scenarioOf(story, balancer, servers)),
  ),
)
