/**
 * Traefik and Caddy in front of a server, with their default timeouts. Both are in conda-forge, as
 * `traefik` and `caddy`.
 */

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { sendRequest } from '../../support/clients/http.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture } from '../../support/harness/test-process.js'
import { LoadClients } from './clients.js'
import { LocalServer, startProgram, startTimeoutMs } from './loopback.js'
import { runUnderLoad, type Scenario } from './scenario.js'

const serverAddress = '127.0.0.1:8000'
const proxyAddress = '127.0.0.1:8080'
const proxyEndpoint = resolveEndpoint(proxyAddress)
const reloadCount = 5

interface Proxy {
  readonly program: string
  readonly title: string
  /** How long it keeps an idle connection, according to docs/reference/load-balancers.md. */
  readonly idleSeconds: number
  /** Writes the configuration, and returns the program's arguments. */
  readonly configure: () => string[]
}

const proxies: readonly Proxy[] = [
  {
    program: 'traefik',
    title: 'Traefik',
    idleSeconds: 90,
    configure() {
      const routers = { app: { rule: 'PathPrefix(`/`)', service: 'app' } }
      const services = { app: { loadBalancer: { servers: [{ url: `http://${serverAddress}` }] } } }
      writeFileSync('/run/routes.yml', JSON.stringify({ http: { routers, services } }))
      return [
        '--global.checkNewVersion=false',
        '--global.sendAnonymousUsage=false',
        `--entryPoints.web.address=${proxyAddress}`,
        '--providers.file.filename=/run/routes.yml',
      ]
    },
  },
  {
    program: 'caddy',
    title: 'Caddy',
    idleSeconds: 120,
    configure() {
      const site = `:8080 {\n\tbind 127.0.0.1\n\treverse_proxy ${serverAddress}\n}\n`
      writeFileSync('/run/Caddyfile', `{\n\tauto_https off\n\tadmin off\n}\n${site}`)
      return ['run', '--config', '/run/Caddyfile']
    },
  },
]

/** Starts an app and the proxy, and resolves when the app has answered one request through it. */
async function startBehind(proxy: Proxy, app: string): Promise<LocalServer> {
  const server = new LocalServer('app', ['--kids', '2', '--listen', serverAddress, app])
  await server.ready()
  startProgram(proxy.program, proxy.configure())
  // Traefik answers 404 until it has loaded its routes.
  const isRouted = async () => (await sendRequest(proxyEndpoint, { path: '/' })).status === 200
  await waitUntil(isRouted, `${proxy.title} to reach the server`, startTimeoutMs)
  return server
}

function reloadScenario(proxy: Proxy): Scenario {
  return {
    name: `proxies/reload/${proxy.program}`,
    title: `${reloadCount} reloads behind ${proxy.title}`,
    needs: [proxy.program],
    testsPreforkd: true,
    async run({ rate }) {
      const server = await startBehind(proxy, 'test/suites/outside/server.mjs')
      const plan = { rate, seconds: 180, keepAlive: true, postEvery: 3, expectEcho: true }
      const clients = new LoadClients({ to: [proxyEndpoint], ...plan })
      return runUnderLoad(clients, [server], async () => {
        for (let count = 1; count <= reloadCount; count++) {
          const release = `release-${count}`
          server.deploy(JSON.stringify({ release }))
          server.signal('SIGHUP')
          await server.logged(/^reloaded/, count)
          await clients.waitForResponses(300, `of ${release}`, (info) => info.release === release)
        }
        return {}
      })
    },
  }
}

function idleScenario(proxy: Proxy): Scenario {
  return {
    name: `proxies/idle/${proxy.program}`,
    title: `${proxy.title} is the one to close an idle connection`,
    needs: [proxy.program],
    testsPreforkd: true,
    async run() {
      const server = await startBehind(proxy, 'test/suites/outside/idle.mjs')
      const closeLine = /the (\w+) closed the idle connection after (\d+) s/
      const findLine = () => closeLine.exec(server.stdout + server.stderr)
      await waitUntil(() => findLine() !== null, 'the close', 2_000 * proxy.idleSeconds)
      const [seen = '', side, seconds] = findLine() ?? []
      assert.equal(side, 'proxy', seen)
      assert.ok(Math.abs(Number(seconds) - proxy.idleSeconds) < 10, `not as documented: ${seen}`)
      return { seen }
    },
  }
}

function fastifyScenario(proxy: Proxy): Scenario {
  return {
    name: `proxies/fastify/${proxy.program}`,
    title: `Fastify's timeout is too short for ${proxy.title}`,
    needs: [proxy.program],
    testsPreforkd: true,
    async run() {
      const server = await startBehind(proxy, fixture('listening/keep-alive.js'))
      await server.logged(/^keepAliveTimeout may be too short for the proxy/)
      return { seen: 'the log warns about it' }
    },
  }
}

export const proxyScenarios: readonly Scenario[] = [
  ...proxies.map(reloadScenario),
  ...proxies.map(idleScenario),
  ...proxies.map(fastifyScenario),
]
