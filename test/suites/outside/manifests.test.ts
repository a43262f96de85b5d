/**
 * Tests that the Kubernetes manifests have consistent values and match the API schema. The schema
 * check is manual, because its package needs a newer Node.js than ours:
 *
 *   npm install --no-save kubernetes-models@5 @kubernetes-models/prometheus-operator@6
 *   npm test -- test/suites/outside/manifests.test.ts
 */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { parseFlags } from '../../../src/cli/flags.js'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import { parseOptions } from '../../../src/options/parse.js'
import { type Manifest, manifestOf, manifests } from './manifests.js'

/** A flag of Node.js, which the CLI passes on to the kids. */
const heapFlag = /--max-old-space-size=(\d+)/

function optionsOf(args: readonly string[]) {
  const flags = parseFlags(
    normalizeArgs(
      args.filter((arg) => !heapFlag.test(arg)),
      '/',
    ),
  )
  if (flags.action !== 'serve') throw new Error('the deployment does not serve')
  return parseOptions(Object.fromEntries(flags.optionTexts))
}

void test('examples/kubernetes: the manifests have consistent values', async (t) => {
  const { template, selector } = manifestOf('Deployment').spec
  const { terminationGracePeriodSeconds: grace, containers } = template.spec
  const [{ args, ports }] = containers
  const options = optionsOf(args)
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

void test('examples/kubernetes: only the autoscaler sets the number of pods', async (t) => {
  t.equal(manifestOf('Deployment').spec.replicas, undefined)
  t.ok(manifestOf('HorizontalPodAutoscaler').spec.minReplicas > 1)
})

void test("examples/kubernetes: kids reach their own limits before the container's", async (t) => {
  const [{ args, resources }] = manifestOf('Deployment').spec.template.spec.containers
  const limit = Number(/^(\d+)Gi$/.exec(resources.limits.memory)?.[1]) * 2 ** 30
  const { maxKids, maxRss = Number.NaN } = optionsOf(args)
  /** A generous figure for the parent, for a new kid, and for a kid's memory outside its heap. */
  const baseBytes = 100e6
  t.ok(baseBytes + 2 * maxKids * maxRss <= limit, 'all kids and their replacements at maxRss')
  const heapBytes = Number(heapFlag.exec(args.join(' '))?.[1]) * 2 ** 20
  t.ok(baseBytes + maxKids * (heapBytes + 2 * baseBytes) <= limit, 'all heaps at their limit')
})

void test('examples/kubernetes: the ServiceMonitor names the job that the alerts use', async (t) => {
  const alerts = readFileSync(
    new URL('../../../examples/prometheus/alerts.yml', import.meta.url),
    'utf8',
  )
  const jobs = new Set([...alerts.matchAll(/job="(.*?)"/g)].map(([, job]) => job))
  const [{ relabelings }] = manifestOf('ServiceMonitor').spec.endpoints
  t.match(relabelings, [{ targetLabel: 'job' }])
  t.strictSame([...jobs], [relabelings[0].replacement])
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
