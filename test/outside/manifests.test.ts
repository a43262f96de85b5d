/**
 * The files for Kubernetes: their values fit together, and they follow the schema of its API. The schema is checked by hand,
 * because its package needs a later Node.js than ours:
 *
 *   npm install --no-save kubernetes-models@5 @kubernetes-models/prometheus-operator@6
 *   npm test -- test/outside/manifests.test.ts
 */

import { test } from 'tap'
import { parseFlags } from '../../src/cli/flags.js'
import { parseOptions } from '../../src/options/parse.js'
import { type Manifest, manifestOf, manifests } from './manifests.js'

void test('the values of the manifests fit together', async (t) => {
  const { template, selector } = manifestOf('Deployment').spec
  const { terminationGracePeriodSeconds: grace, containers } = template.spec
  const [{ args, ports }] = containers
  const flags = parseFlags(args)
  if (flags.action !== 'serve') throw new Error('the deployment does not serve')
  const options = parseOptions(Object.fromEntries(flags.texts))
  t.equal(args.at(-1), 'server.js')
  const { stopDelay = 0, stopTimeout } = options
  t.ok(stopDelay > 0, 'the pod keeps serving after SIGTERM')
  t.ok(grace * 1000 > stopDelay + stopTimeout, 'a stop has its time')
  t.match(options, { listen: [{ port: ports[0].containerPort }] })
  t.match(options, { status: { port: ports[1].containerPort } })
  const [{ pods }] = manifestOf('HorizontalPodAutoscaler').spec.metrics
  t.ok(Number(pods.target.averageValue) < options.maxKids * options.slots, 'a pod can be that full')
  const { matchLabels } = selector
  t.strictSame(template.metadata.labels, matchLabels)
  t.strictSame(manifestOf('Service').spec.selector, matchLabels)
  t.strictSame(manifestOf('PodDisruptionBudget').spec.selector.matchLabels, matchLabels)
  t.strictSame(manifestOf('NetworkPolicy').spec.podSelector.matchLabels, matchLabels)
  t.strictSame(manifestOf('ServiceMonitor').spec.selector.matchLabels, matchLabels)
})

const installed = await modelOf(manifestOf('Deployment')).then(
  () => true,
  () => false,
)
const skip = !installed && 'kubernetes-models not installed'

void test("the manifests follow the schema of Kubernetes' API", { skip }, async (t) => {
  for (const manifest of manifests) {
    const Model = await modelOf(manifest)
    t.doesNotThrow(() => new Model(manifest).validate(), manifest.kind)
  }
})

type Model = new (manifest: Manifest) => { validate(): void }

async function modelOf({ apiVersion, kind }: Manifest): Promise<Model> {
  const isOfPrometheus = apiVersion.startsWith('monitoring.coreos.com/')
  const name = isOfPrometheus ? '@kubernetes-models/prometheus-operator' : 'kubernetes-models'
  return (await import(`${name}/${apiVersion}/${kind}`))[kind]
}
