/**
 * Checks monitoring.md's advice on log collectors and OpenTelemetry, with the real packages. Each
 * check also shows the loss that the advice prevents. All exports go to a mock on loopback.
 */

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json, text } from 'node:stream/consumers'
import { freePort } from '../../support/harness/addresses.js'
import { isAlive, waitUntil, withTimeout } from '../../support/harness/processes.js'

interface Setup {
  readonly folder: string
  /** CommonJS code that runs before the app listens. It may assign `onRequest`. */
  readonly code?: string
  readonly kids?: number
  readonly flags?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
}

interface Run {
  readonly pid: number
  readonly port: number
  readonly output: { stdout: string; stderr: string }
  /** The last value of the counter `orders` that the collector got, by `service.instance.id`. */
  readonly orders: Map<string | undefined, number>
}

/** The part of an OTLP request that the mock reads. */
interface MetricsExport {
  readonly resourceMetrics?: readonly {
    resource: { attributes: { key: string; value: { stringValue?: string } }[] }
    scopeMetrics: { metrics: { name: string; sum?: { dataPoints: { asDouble: number }[] } }[] }[]
  }[]
}

function recordOrders({ resourceMetrics = [] }: MetricsExport, orders: Run['orders']): void {
  for (const { resource, scopeMetrics } of resourceMetrics) {
    const id = resource.attributes.find(({ key }) => key === 'service.instance.id')
    for (const { name, sum } of scopeMetrics.flatMap(({ metrics }) => metrics))
      if (name === 'orders') orders.set(id?.value.stringValue, sum?.dataPoints[0]?.asDouble ?? 0)
  }
}

async function request(port: number, path = '/'): Promise<string> {
  const [response] = await once(get({ host: '127.0.0.1', port, path, agent: false }), 'response')
  return text(response)
}

/** Runs an app that answers with its pid, calls `use`, and stops the server. */
async function runApp(
  { folder, code = '', kids = 2, flags = [], env }: Setup,
  use?: (run: Run) => Promise<void>,
): Promise<Run> {
  const orders: Run['orders'] = new Map()
  const collector = createServer(async (incoming, response) => {
    recordOrders((await json(incoming)) as MetricsExport, orders)
    response.end('{}')
  })
  await once(collector.listen(0, '127.0.0.1'), 'listening')
  const port = await freePort()
  const app = `let onRequest
${code}
require('node:http').createServer((request, response) => {
  onRequest?.()
  response.end(String(process.pid))
}).listen(${port}, '127.0.0.1')`
  writeFileSync(join(folder, 'monitored.cjs'), app)
  const command = ['node_modules/preforkd/dist/cli/main.js', '--kids', `${kids}`, '--pick', 'fair']
  const parent = spawn(process.execPath, [...command, ...flags, 'monitored.cjs'], {
    cwd: folder,
    // Nothing is inherited, because an OTEL_ variable could name a real collector.
    env: {
      XDG_STATE_HOME: join(folder, 'state'),
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
      // The other detectors include those that query the metadata services of clouds.
      OTEL_NODE_RESOURCE_DETECTORS: 'env',
      OTEL_METRIC_EXPORT_INTERVAL: '3600000',
      ...env,
    },
  })
  const closed = once(parent, 'close')
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    parent[name].on('data', (chunk) => {
      output[name] += chunk
    })
  const run = { pid: parent.pid ?? assert.fail('no parent'), port, output, orders }
  try {
    await waitUntil(() => output.stderr.includes('"ready: '), 'the server to start')
    await use?.(run)
  } finally {
    parent.kill('SIGTERM')
    await withTimeout(closed, 'the server to stop', 60_000).finally(() => collector.close())
  }
  return run
}

async function checkRawOutput(folder: string): Promise<void> {
  const line = '{"time":"noon","message":"sold"}'
  const code = `console.log('${line}')`
  const logged = await runApp({ folder, code })
  assert.equal(logged.output.stdout, '')
  assert.match(logged.output.stderr, /"app_time":"noon"/)
  const raw = await runApp({ folder, code, flags: ['--kid-output', 'raw'] })
  assert.equal(raw.output.stdout, `${line}\n${line}\n`)
}

/** Sends 10 requests, shrinks the pool, stops it, and returns how many the collector counted. */
async function countExportedOrders(folder: string, preload: string): Promise<number> {
  writeFileSync(join(folder, 'telemetry.mjs'), preload)
  const code = `const orders = require('@opentelemetry/api').metrics.getMeter('shop').createCounter('orders')
onRequest = () => orders.add(1)`
  const setup = { folder, code, flags: ['--import', './telemetry.mjs'] }
  const { orders } = await runApp(setup, async ({ pid, port }) => {
    const kidPids = new Set<number>()
    for (let count = 0; count < 10; count++) kidPids.add(Number(await request(port)))
    assert.equal(kidPids.size, 2)
    process.kill(pid, 'SIGTTOU')
    await waitUntil(() => ![...kidPids].every(isAlive), 'the pool to shrink')
  })
  return [...orders.values()].reduce((sum, count) => sum + count, 0)
}

async function checkFlush(folder: string, recipe: string): Promise<void> {
  assert.equal(await countExportedOrders(folder, recipe), 10)
  assert.equal(await countExportedOrders(folder, recipe.replace(/.*SIGTERM.*/, '')), 0)
}

async function checkHiddenSigint(folder: string): Promise<void> {
  const register = ['-r', '@opentelemetry/auto-instrumentations-node/register']
  for (const [signal, flags, isCalled] of [
    ['SIGINT', [], true],
    ['SIGINT', register, false],
    ['SIGTERM', register, true],
  ] as const) {
    const code = `process.on('${signal}', () => console.log('cart saved'))`
    const { output } = await runApp({ folder, code, flags })
    assert.equal(output.stderr.includes('cart saved'), isCalled, `${signal} ${flags}`)
  }
}

async function checkPrometheusExporter(folder: string, recipe: string): Promise<void> {
  writeFileSync(join(folder, 'telemetry.mjs'), recipe)
  const metricsPort = await freePort()
  const env = {
    OTEL_METRICS_EXPORTER: 'prometheus',
    OTEL_EXPORTER_PROMETHEUS_HOST: '127.0.0.1',
    OTEL_EXPORTER_PROMETHEUS_PORT: String(metricsPort),
  }
  const flags = ['--import', './telemetry.mjs']
  // A second kid could not start: see known-issues.md.
  await runApp({ folder, env, flags, kids: 1 }, async ({ pid, port }) => {
    assert.match(await request(metricsPort, '/metrics'), /target_info/)
    const oldPid = Number(await request(port))
    process.kill(pid, 'SIGHUP')
    await waitUntil(() => !isAlive(oldPid), 'the old kid to exit')
    await assert.rejects(request(metricsPort, '/metrics'), { code: 'ECONNREFUSED' })
  })
}

/** Each kid logs a last line in a stop, the second only when the first has exited. */
async function countLastLines(folder: string, disableClustering: boolean): Promise<number> {
  writeFileSync(join(folder, 'log4js.log'), '')
  const code = `const fs = require('node:fs')
const log4js = require('log4js').configure({
  appenders: { file: { type: 'file', filename: 'log4js.log' } },
  categories: { default: { appenders: ['file'], level: 'info' } },
  disableClustering: ${disableClustering},
})
const { isPrimary } = require('node:cluster')
if (isPrimary) fs.writeFileSync('first.pid', String(process.pid))
process.on('SIGTERM', async () => {
  while (!isPrimary && fs.existsSync('/proc/' + fs.readFileSync('first.pid')))
    await require('node:timers/promises').setTimeout(10)
  log4js.getLogger().info('last line')
  log4js.shutdown(() => process.exit())
})`
  await runApp({ folder, code })
  return readFileSync(join(folder, 'log4js.log'), 'utf8').match(/last line/g)?.length ?? 0
}

async function checkLog4js(folder: string): Promise<void> {
  assert.equal(await countLastLines(folder, false), 1)
  assert.equal(await countLastLines(folder, true), 2)
}

/** `folder` has the packages installed, and `recipe` is the manual's `telemetry.mjs`. */
export function createMonitoringScenarios(
  folder: string,
  recipe: string,
): Record<string, () => Promise<void>> {
  return {
    'monitoring, raw output': () => checkRawOutput(folder),
    'monitoring, OpenTelemetry flushes at SIGTERM': () => checkFlush(folder, recipe),
    'monitoring, OpenTelemetry hides a SIGINT listener': () => checkHiddenSigint(folder),
    'monitoring, a reload closes the Prometheus exporter': () =>
      checkPrometheusExporter(folder, recipe),
    'monitoring, log4js': () => checkLog4js(folder),
  }
}
