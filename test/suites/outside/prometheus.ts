/**
 * A real Prometheus (Debian's `prometheus`) scrapes two servers with the alerts from
 * examples/prometheus loaded, and each alert is provoked until it fires.
 */

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parse } from 'yaml'
import { sendRequest } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { LoadClients } from './clients.js'
import { LocalServer, startProgram, startTimeoutMs } from './loopback.js'
import { manifestOf } from './manifests.js'
import type { Scenario } from './scenario.js'

const examples = resolve('examples/prometheus')
const prometheusAddress = '127.0.0.1:9090'
/** The status addresses of the server that gets into trouble, and of the one that stops. */
const [troubledTarget, stoppedTarget] = ['127.0.0.1:8001', '127.0.0.1:8003']

interface Sample {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [time: number, value: string]
}

async function query(expression: string): Promise<Sample[]> {
  const path = `/api/v1/query?query=${encodeURIComponent(expression)}`
  const response = await fetch(`http://${prometheusAddress}${path}`)
  const body = (await response.json()) as { error?: string; data: { result: Sample[] } }
  assert.equal(body.error, undefined, `${expression}: ${body.error}`)
  return body.data.result
}

async function queryNumber(expression: string): Promise<number> {
  return Number((await query(expression))[0]?.value[1])
}

async function startPrometheus(): Promise<void> {
  // As under the operator, the job is named after the Service until the ServiceMonitor relabels it.
  const [{ relabelings }] = manifestOf('ServiceMonitor').spec.endpoints
  const job = {
    job_name: 'web',
    static_configs: [{ targets: [troubledTarget, stoppedTarget] }],
    relabel_configs: (relabelings as Record<string, string>[]).map(({ targetLabel, ...rest }) => ({
      ...rest,
      target_label: targetLabel,
    })),
  }
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [`${examples}/alerts.yml`],
    scrape_configs: [job],
  }
  writeFileSync('/run/prometheus.yml', JSON.stringify(config))
  const prometheus = startProgram('prometheus', [
    '--config.file=/run/prometheus.yml',
    '--storage.tsdb.path=/run/prometheus',
    `--web.listen-address=${prometheusAddress}`,
  ])
  await prometheus.waitForOutput('Server is ready to receive web requests')
  const isScraping = async () => (await queryNumber('sum(up)')) === 2
  await waitUntil(isScraping, 'both servers to be scraped', startTimeoutMs)
}

async function startServer(name: string, port: number, status: string): Promise<LocalServer> {
  // A named port alone is two sockets with one name.
  const listen = ['--listen', `web=${port}`, '--status', status, '--status-full', 'on']
  const pool = ['--kids', '1', '--slots', '1']
  const server = new LocalServer(name, [...listen, ...pool, 'test/suites/outside/server.mjs'])
  await server.ready()
  return server
}

/** Kills the server's only kid while it serves a request. */
async function killBusyKid(server: LocalServer): Promise<void> {
  const requestCount = server.startedRequests().length
  const response = sendRequest(server.address(), { path: '/slower?0' })
  await waitUntil(() => server.startedRequests().length > requestCount, 'the request to start')
  const status = await fetch(`http://${troubledTarget}/status`)
  const { kids } = (await status.json()) as { kids: [{ number: number }] }
  const command = ['ctl', 'kill', `${kids[0].number}`, '--name', server.name]
  const ctl = new TestProcess([process.execPath, cliPath, ...command])
  assert.equal(await ctl.ended, 0, ctl.outputTail)
  await response
}

/** Returns the number of queries. Throws if one is invalid or finds no data. */
async function checkDashboard(): Promise<number> {
  const { panels } = JSON.parse(readFileSync(`${examples}/dashboard.json`, 'utf8')) as {
    panels: { targets: { expr: string }[] }[]
  }
  const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr))
  for (const expr of queries) {
    const expression = expr.replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m')
    assert.notEqual((await query(expression)).length, 0, `no data for ${expression}`)
  }
  return queries.length
}

async function firingAlerts(): Promise<Set<string | undefined>> {
  const samples = await query('ALERTS{alertstate="firing"}')
  return new Set(samples.map(({ metric }) => metric.alertname))
}

export const prometheusScenarios: readonly Scenario[] = [
  {
    name: 'prometheus/alerts',
    title: 'Prometheus with the alerts and the dashboard queries of the example',
    needs: ['prometheus'],
    testsPreforkd: true,
    async run() {
      const troubled = await startServer('troubled', 8000, troubledTarget)
      const stopped = await startServer('stopped', 8002, stoppedTarget)
      await startPrometheus()
      assert.deepEqual(await query('ALERTS'), [], 'an alert is active for healthy servers')
      const instance = `instance="${troubledTarget}"`
      const sampleCount = await queryNumber(`scrape_samples_scraped{${instance}}`)
      const seriesCount = await queryNumber(`count({__name__=~"preforkd_.*",${instance}})`)
      assert.equal(seriesCount, sampleCount, 'Prometheus has dropped samples')

      await stopped.signalAndWait('SIGTERM')
      for (let count = 0; count < 4; count++) await killBusyKid(troubled)
      // The kid that runs keeps its release, and new ones fail to parse this one.
      await sendRequest(troubled.address(), { path: '/fast?0' })
      troubled.deploy('not JSON')
      for (const count of [1, 2, 3]) {
        troubled.signal('SIGHUP')
        await troubled.logged(/^reload failed/, count)
      }
      troubled.deploy('{}')
      // Each request takes the only slot for a second, so the queue keeps growing.
      new LoadClients({
        to: [troubled.address()],
        rate: 3,
        seconds: 300,
        keepAlive: false,
        slow: 1,
      })

      const [{ rules }] = parse(readFileSync(`${examples}/alerts.yml`, 'utf8')).groups
      const alerts = (rules as { alert: string }[]).map(({ alert }) => alert)
      const areAllFiring = async () => (await firingAlerts()).size === alerts.length
      // The assertion shows which alerts are missing.
      await waitUntil(areAllFiring, 'all alerts', 2 * startTimeoutMs).catch(() => {})
      assert.deepEqual(await firingAlerts(), new Set(alerts))
      const queryCount = await checkDashboard()
      return {
        seen: `${seriesCount} series from ${sampleCount} samples; no alert while healthy; all ${alerts.length} alerts fire when provoked; all ${queryCount} dashboard queries have data`,
      }
    },
  },
]
