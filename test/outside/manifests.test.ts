/**
 * Tests that the Kubernetes manifests have consistent values and match the API schema. The schema
 * check is manual, because its package needs a newer Node.js than ours:
 *
 *   npm install --no-save kubernetes-models@5 @kubernetes-models/prometheus-operator@6
 *   npm test -- test/outside/manifests.test.ts
 */

import { test } from 'tap'
import { parseFlags } from '../../src/cli/flags.js'
import { parseOptions } from '../../src/options/parse.js'
import { type Manifest, manifestOf, manifests } from './manifests.js'

void test('examples/kubernetes: the manifests have consistent values', async (t) => {
  const { template, selector } = manifestOf('Deployment').spec
  const { terminationGracePeriodSeconds: grace, containers } = template.spec
  const [{ args, ports }] = containers
  const flags = parseFlags(args)
  if (flags.action !== 'serve') throw new Error('the deployment does not serve')
  const options = parseOptions(Object.fromEntries(flags.texts))
  t.equal(args.at(-1), 'server.js')
  const { stopDelay = 0, stopTimeout } = options
  t.ok(stopDelay > 0, 'the pod keeps serving after SIGTERM')
  t.ok(grace * 1000 > stopDelay + stopTimeout, 'the grace period covers preStop and stopTimeout')
  t.match(options, { listen: [{ port: ports[0].containerPort }] })
  t.match(options, { status: { port: ports[1].containerPort } })
  const [{ pods }] = manifestOf('HorizontalPodAutoscaler').spec.metrics
  t.ok(
    Number(pods.target.averageValue) < options.maxKids * options.slots,
    "the autoscaler's target is below a pod's capacity",
  )
  const { matchLabels } = selector
  t.strictSame(template.metadata.labels, matchLabels)
  t.strictSame(manifestOf('Service').spec.selector, matchLabels)
  t.strictSame(manifestOf('PodDisruptionBudget').spec.selector.matchLabels, matchLabels)
  t.strictSame(manifestOf('NetworkPolicy').spec.podSelector.matchLabels, matchLabels)
  t.strictSame(manifestOf('ServiceMonitor').spec.selector.matchLabels, matchLabels)
})

const areModelsInstalled = await modelOf(manifestOf('Deployment')).then(
  () => true,
  () => false,
)
const skip = !areModelsInstalled && 'kubernetes-models not installed'

void test('examples/kubernetes: the manifests match the Kubernetes API schema', {
  skip,
}, async (t) => {
  for (const manifest of manifests) {
    const Model = await modelOf(manifest)
    t.doesNotThrow(() => new Model(manifest).validate(), manifest.kind)
  }
})

type Model = new (manifest: Manifest) => { validate(): void }

async function modelOf({ apiVersion, kind }: Manifest): Promise<Model> {
  const isPrometheusResource = apiVersion.startsWith('monitoring.coreos.com/')
  const name = isPrometheusResource ? '@kubernetes-models/prometheus-operator' : 'kubernetes-models'
  return (await import(`${name}/${apiVersion}/${kind}`))[kind]
}
