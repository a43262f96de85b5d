/** Replaces a pod under load, following the manifest and the propagation delays of Kubernetes. */

import { setTimeout as delay } from 'node:timers/promises'
import { ask } from '../clients/http.js'
import { Clients } from './clients.js'
import { Host } from './host.js'
import { manifestOf } from './manifests.js'
import { makeNetwork, placeOf } from './network.js'
import { type Outcome, type Scenario, under } from './scenario.js'

const { terminationGracePeriodSeconds: grace, containers } =
  manifestOf('Deployment').spec.template.spec
const [{ readinessProbe }] = containers
/** How long proxies keep routing to a deleted pod. Well below `--stop-delay`, for a busy machine. */
const deregistrationDelayMs = 1_000

/** The HTTP status of a pod's readiness probe; 0 if there is no response. */
async function probe({ name }: Host): Promise<number> {
  return (await ask(placeOf(name, 8001), { path: readinessProbe.httpGet.path })).status
}

async function start(pod: Host): Promise<void> {
  await pod.start()
  const status = await probe(pod)
  if (status !== 200) throw new Error(`the probe of a pod that is ready got ${status}`)
}

async function replace(old: Host, young: Host, clients: Clients): Promise<Outcome> {
  await start(young)
  clients.places = [old.place, young.place]
  // This request outlasts the stop delay, so the pod has to drain it.
  clients.ask('/slower', old.place)
  const begun = performance.now()
  const ended = old.server.endBy('SIGTERM')
  // In real time, like the stop delay: the harness's clock slows down on a busy machine.
  const deregistered = delay(deregistrationDelayMs).then(() => {
    clients.places = [young.place]
  })
  let status = await probe(old)
  while (status === 200) status = await probe(old)
  if (status !== 503) throw new Error(`the probe of a pod that drains got ${status}`)
  await deregistered
  const code = await ended
  const took = (performance.now() - begun) / 1_000
  await clients.get(50, 'answers of the new pod')
  // The kubelet would kill it after the grace period.
  if (code !== 0 || took > grace) throw new Error(`it ended with ${code} after ${took} s`)
  return { seen: `the old one ended after ${took.toFixed(1)} s` }
}

export const inPods: readonly Scenario[] = [
  {
    name: 'pods/replace',
    title: 'a Kubernetes-style pod replacement',
    needs: ['ip'],
    isOurs: true,
    async run({ rate }) {
      makeNetwork()
      const [old, young] = [new Host('one', 'pod', []), new Host('two', 'pod', [])]
      await start(old)
      // Use keep-alive, as an ingress does.
      const plan = { rate, seconds: 180, keeps: true, posts: 3, echoes: true }
      const clients = new Clients({ to: [old.place], ...plan })
      return under(clients, [old, young], () => replace(old, young, clients))
    },
  },
]
