/**
 * Applies examples/kubernetes to a real API server with its controllers, but without nodes. The
 * programs are in conda-forge, as `kubernetes-server`, `kubernetes-client` and `etcd`.
 */

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { waitUntil } from '../../support/harness/processes.js'
import { startProgram, startTimeoutMs } from './loopback.js'
import { manifestOf } from './manifests.js'
import type { Scenario } from './scenario.js'

const kubeconfig = '/run/kubeconfig'
const certificatePath = '/run/certificates/apiserver.crt'
/** monitor.yaml is missing, because its schema comes with the Prometheus operator. */
const manifestFlags = ['deployment', 'scaling', 'network'].map(
  (name) => `--filename=examples/kubernetes/${name}.yaml`,
)

function tryKubectl(...args: string[]) {
  const flags = [`--kubeconfig=${kubeconfig}`, '--cache-dir=/run/kubectl', '--warnings-as-errors']
  return spawnSync('kubectl', [...flags, ...args], { encoding: 'utf8', timeout: startTimeoutMs })
}

/** Returns the output. Throws on an error, or a warning such as one about a deprecated API. */
function kubectl(...args: string[]): string {
  const { status, stdout, stderr } = tryKubectl(...args)
  assert.equal(status, 0, `kubectl ${args.join(' ')}: ${stderr}`)
  return stdout.trim()
}

function writeCredentials(): void {
  const token = randomUUID()
  writeFileSync('/run/tokens.csv', `${token},admin,admin,system:masters\n`)
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 })
  writeFileSync('/run/accounts.key', privateKey.export({ type: 'pkcs1', format: 'pem' }))
  const cluster = { server: 'https://127.0.0.1:6443', 'certificate-authority': certificatePath }
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  }
  writeFileSync(kubeconfig, JSON.stringify(config))
}

async function startControlPlane(): Promise<void> {
  writeCredentials()
  await startProgram('etcd', ['--data-dir=/run/etcd']).waitUntilListening('127.0.0.1:2379')
  const apiServer = startProgram('kube-apiserver', [
    '--etcd-servers=http://127.0.0.1:2379',
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    // It would refuse to publish a loopback address as the endpoint of its own Service.
    '--endpoint-reconciler-type=none',
    '--cert-dir=/run/certificates',
    '--token-auth-file=/run/tokens.csv',
    '--service-account-issuer=https://127.0.0.1:6443',
    '--service-account-key-file=/run/accounts.key',
    '--service-account-signing-key-file=/run/accounts.key',
    '--service-cluster-ip-range=192.0.2.0/24',
  ])
  await apiServer.waitUntilListening('127.0.0.1:6443')
  const isReady = () =>
    existsSync(certificatePath) && tryKubectl('get', '--raw=/readyz').status === 0
  await waitUntil(isReady, 'the API server to be ready', startTimeoutMs)
  startProgram('kube-controller-manager', [
    `--kubeconfig=${kubeconfig}`,
    '--controllers=deployment,replicaset,horizontalpodautoscaling,serviceaccount',
    '--leader-elect=false',
    '--secure-port=0',
  ])
}

/** The pods stay pending, but they exist only if admission has accepted them. */
function waitForPods(count: number): Promise<void> {
  const countPods = () => kubectl('get', 'pods', '--output=name').match(/^pod\//gm)?.length
  return waitUntil(() => countPods() === count, `${count} pods`, startTimeoutMs)
}

export const kubernetesScenarios: readonly Scenario[] = [
  {
    name: 'kubernetes/apply',
    title: 'the manifests on a real Kubernetes API server',
    needs: ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'],
    testsPreforkd: true,
    async run() {
      await startControlPlane()
      const policies = ['enforce', 'warn'].map(
        (mode) => `pod-security.kubernetes.io/${mode}=restricted`,
      )
      kubectl('label', 'namespace', 'default', ...policies)
      const apply = () => kubectl('apply', '--validate=strict', ...manifestFlags)
      const objectCount = apply().split('\n').length
      const { minReplicas, maxReplicas } = manifestOf('HorizontalPodAutoscaler').spec
      await waitForPods(minReplicas)

      // There is no metrics API, so scale up as the autoscaler would at peak load.
      kubectl('scale', 'deployment/web', `--replicas=${maxReplicas}`)
      await waitForPods(maxReplicas)
      apply()
      const replicas = Number(kubectl('get', 'deployment/web', '-o=jsonpath={.spec.replicas}'))
      assert.equal(replicas, maxReplicas, 'applying the manifests again changed the replicas')

      const { gitVersion } = JSON.parse(kubectl('get', '--raw=/version'))
      return {
        seen: `${gitVersion} accepts ${objectCount} objects without a warning, under the restricted pod security standard; the autoscaler starts ${minReplicas} pods; ${replicas} pods stay ${replicas} on the next apply`,
      }
    },
  },
]
