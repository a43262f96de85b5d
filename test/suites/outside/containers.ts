/**
 * Runs images of the manual's Dockerfile as `docker run --read-only` would, but under unshare, and
 * replaces a container under load.
 */

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { type Endpoint, resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { TestProcess } from '../../support/harness/test-process.js'
import { LoadClients } from './clients.js'
import { buildImage, type Image, type ImageSource, readImage } from './container-image.js'
import { type Outcome, runUnderLoad, type Scenario } from './scenario.js'

const dockerStopTimeoutMs = 10_000

/** `/slower` takes as long as the guide allows a request in a stop. */
const respond = `async function respond(url) {
  const { pathname, search } = new URL(url, 'http://app')
  console.log('serving ' + pathname)
  await new Promise((resolve) => setTimeout(resolve, { '/slow': 1000, '/slower': 6000 }[pathname]))
  return parseInt(search.slice(1)) + ' ok'
}`

const apps: readonly ImageSource[] = [
  {
    name: 'express',
    output: '/srv/app',
    files: {
      'package.json': JSON.stringify({ dependencies: { express: '5' } }),
      'server.js': `${respond}
        require.resolve('preforkd')
        require('express')()
          .use(async (request, response) => response.send(await respond(request.url)))
          .listen(process.env.PORT)`,
    },
  },
  {
    name: 'next',
    output: '/srv/app/.next/standalone',
    files: {
      'package.json': JSON.stringify({
        scripts: { build: 'next build' },
        dependencies: { next: '16', react: '19', 'react-dom': '19' },
      }),
      'next.config.js': "module.exports = { output: 'standalone' }",
      'app/[speed]/route.js': `${respond}
        export const GET = async (request) => new Response(await respond(request.url))
        export const POST = GET`,
    },
  },
]

/** All containers share /dev/shm, as those of a pod do. */
function mountReadOnly({ rootfs }: Image): void {
  const script = `
    mount --bind "$0" "$0"
    mount -o remount,bind,ro "$0"
    mount -t tmpfs tmpfs "$0/dev"
    mknod -m 666 "$0/dev/null" c 1 3
    mkdir -m 1777 "$0/dev/shm"`
  execFileSync('sh', ['-ec', script, rootfs])
}

class Container {
  readonly process: TestProcess
  /** Not 127.0.0.1, so that only an app that listens on all interfaces answers. */
  readonly address: Endpoint
  readonly #image: Image

  constructor(image: Image, port: number) {
    this.#image = image
    this.address = resolveEndpoint(`127.0.0.2:${port}`)
    const unshare = ['unshare', '--pid', '--fork', `--mount-proc=${image.rootfs}/proc`]
    this.process = this.#run(unshare, [`PORT=${port}`, ...image.Entrypoint, ...image.Cmd])
  }

  /** The pid that its process 1 has out here. */
  get pid(): number {
    return this.process.kids[0] as number
  }

  /** Runs the HEALTHCHECK with further variables, and waits for its end. */
  async checkHealth(...variables: string[]): Promise<TestProcess> {
    const nsenter = ['nsenter', `--target=${this.pid}`, '--pid', '--mount']
    const check = this.#run(nsenter, [...variables, ...this.#image.Healthcheck.Test.slice(1)])
    await check.ended
    return check
  }

  #run(launcher: readonly string[], command: readonly string[]): TestProcess {
    const { rootfs, User, WorkingDir, Env } = this.#image
    const chroot = ['chroot', `--userspec=${User}`, rootfs]
    const env = ['env', '--ignore-environment', `--chdir=${WorkingDir}`, ...Env]
    return new TestProcess([...launcher, ...chroot, ...env, ...command])
  }
}

async function startContainer(image: Image, port: number): Promise<Container> {
  const container = new Container(image, port)
  await container.process.waitForOutput('ready: ')
  assert.match(container.process.stdout, /"ready: .*, pid 1"/)
  const { exit, stderr } = await container.checkHealth()
  assert.equal(exit, 0, stderr)
  return container
}

async function replace(old: Container, next: Container, clients: LoadClients): Promise<Outcome> {
  await clients.waitForResponses(1_000, 'answers of the old container')
  clients.send('/slower')
  await old.process.waitForOutput('serving /slower')
  clients.targets = [next.address]
  const inFlight = clients.ledger.entries.filter(({ outcome }) => outcome === undefined).length
  const startedAt = performance.now()
  process.kill(old.pid, 'SIGTERM')
  assert.match((await old.checkHealth()).stderr, /not ready: the server is stopping/)
  await waitUntil(() => old.process.exit !== undefined, 'the container to exit')
  const elapsedMs = Math.round(performance.now() - startedAt)
  assert.equal(old.process.exit, 0)
  assert.ok(elapsedMs < dockerStopTimeoutMs, `the stop took ${elapsedMs} ms`)
  assert.equal(old.process.stderr, '')
  assert.equal((await next.checkHealth()).exit, 0)
  return { seen: `stopped in ${elapsedMs} ms, with ${inFlight} requests in flight` }
}

export const containerScenarios: readonly Scenario[] = apps.map((app) => ({
  name: `containers/${app.name}`,
  title: `the manual's Dockerfile with ${app.name}, stopped under load`,
  needs: ['buildah', 'nsenter', 'chroot', 'apt-get', 'git', 'npm'],
  testsPreforkd: true,
  prepare: () => buildImage(app),
  async run({ rate }) {
    const image = readImage()
    mountReadOnly(image)
    const [old, next] = [await startContainer(image, 8081), await startContainer(image, 8082)]
    const { stderr } = await old.checkHealth('PREFORKD_TMPDIR=')
    assert.match(stderr, /no control socket can be created in \/var\/tmp/)
    const plan = { rate, seconds: 180, keepAlive: true, postEvery: 3, slow: 0.2, expectEcho: true }
    const clients = new LoadClients({ to: [old.address], ...plan })
    return runUnderLoad(clients, [], () => replace(old, next, clients))
  },
}))
