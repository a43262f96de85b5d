/** Replaces a pod under load, following the manifest and the propagation delays of Kubernetes. */

import { setTimeout as delay } from 'node:timers/promises'
import { sendRequest } from '../../support/clients/http.js'
import { LoadClients } from './clients.js'
import { Host } from './host.js'
import { manifestOf } from './manifests.js'
import { addressAt, createNetwork } from './network.js'
import { type Outcome, runUnderLoad, type Scenario } from './scenario.js'

const { terminationGracePeriodSeconds: grace, containers } =
  manifestOf('Deployment').spec.template.spec
const [{ readinessProbe }] = containers
/**
 * How long proxies keep routing to a deleted pod. Well below `--stop-delay`, for a busy machine.
 */
const deregistrationDelayMs = 1_000

/** The HTTP status of a pod's readiness probe; 0 if there is no response. */
async function probeReadiness({ name }: Host): Promise<number> {
  return (await sendRequest(addressAt(name, 8001), { path: readinessProbe.httpGet.path })).status
}

async function start(pod: Host): Promise<void> {
  await pod.start()
  const status = await probeReadiness(pod)
  if (status !== 200) throw new Error(`the probe of a pod that is ready got ${status}`)
}

async function replace(oldPod: Host, newPod: Host, clients: LoadClients): Promise<Outcome> {
  await start(newPod)
  clients.targets = [oldPod.address, newPod.address]
  // This request outlasts the stop delay, so the pod has to drain it.
  clients.send('/slower', oldPod.address)
  const startedAt = performance.now()
  const oldPodExited = oldPod.server.signalAndWait('SIGTERM')
  // In real time, like the stop delay: the harness's clock slows down on a busy machine.
  const deregistered = delay(deregistrationDelayMs).then(() => {
    clients.targets = [newPod.address]
  })
  let status = await probeReadiness(oldPod)
  while (status === 200) status = await probeReadiness(oldPod)
  if (status !== 503) throw new Error(`the probe of a pod that drains got ${status}`)
  await deregistered
  const code = await oldPodExited
  const elapsedSeconds = (performance.now() - startedAt) / 1_000
  await clients.waitForResponses(50, 'answers of the new pod')
  // The kubelet would kill it after the grace period.
  if (code !== 0 || elapsedSeconds > grace)
    throw new Error(`it ended with ${code} after ${elapsedSeconds} s`)
  return { seen: `the old one ended after ${elapsedSeconds.toFixed(1)} s` }
}

export const podScenarios: readonly Scenario[] = [
  {
    name: 'pods/replace',
    title: 'a Kubernetes-style pod replacement',
    needs: ['ip'],
    testsPreforkd: true,
    async run({ rate }) {
      createNetwork()
      const [oldPod, newPod] = [new Host('one', 'pod', []), new Host('two', 'pod', [])]
      await start(oldPod)
      // Use keep-alive, as an ingress does.
      const plan = { rate, seconds: 180, keepAlive: true, postEvery: 3, expectEcho: true }
      const clients = new LoadClients({ to: [oldPod.address], ...plan })
      return runUnderLoad(clients, [oldPod, newPod], () => replace(oldPod, newPod, clients))
    },
  },
]
