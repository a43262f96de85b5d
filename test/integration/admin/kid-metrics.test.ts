/**
 * A handler's metrics on /metrics, aggregated over all kids, whether they are alive, blocked or
 * gone.
 */

import { fileURLToPath } from 'node:url'
import t from 'tap'
import { ask } from '../../support/clients/admin.js'
import { fetchBody } from '../../support/clients/http.js'
import { signal, waitUntil } from '../../support/harness/processes.js'
import { fixture, socketPath, withServer } from '../../support/harness/test-server.js'
import { hasPromtool, promtoolProblems } from './promtool.js'

let metricsText = ''
const handler = fileURLToPath(new URL('../../../examples/metrics/handler.js', import.meta.url))

withServer(
  'kid metrics: are summed over all kids and never decrease',
  (t) => ({
    handler,
    protocol: 'http',
    messages: 'on',
    kids: 2,
    control: socketPath(t),
    logs: [/^kid \d ended by SIGKILL/],
  }),
  async (t, served) => {
    const { server } = served
    let last = 0
    /** Waits until /metrics shows these numbers of requests and late kids. */
    const waitForMetrics = (requests: number, late: number) => {
      const matches = async () => {
        metricsText = (await ask(server.options.control as string, '/metrics')).text
        const metricValue = (name: string) =>
          Number(new RegExp(`^${name} (.*)$`, 'm').exec(metricsText)?.[1])
        const now = metricValue('shop_requests_total{method="GET"}')
        if (now < last) t.fail(`${now} requests, after ${last}`)
        last = now
        return now === requests && metricValue('preforkd_metrics_late_kids') === late
      }
      return waitUntil(matches, `a page with ${requests} requests and ${late} late kids`)
    }
    for (let i = 0; i < 3; i++) await fetchBody(served)
    await waitForMetrics(3, 0)
    t.match(metricsText, /^preforkd_messages_total{way="from kids"} [1-9]/m)

    t.comment('a kid that does not respond counts with its last values')
    for (const pid of served.livePids) await signal(pid, 'SIGSTOP')
    await waitForMetrics(3, 2)
    for (const pid of served.livePids) process.kill(pid, 'SIGCONT')
    await waitForMetrics(3, 0)

    t.comment('kids that have exited still count')
    await fetchBody(served)
    await server.reload()
    await served.event('gone', () => true, 2)
    await fetchBody(served)
    await waitForMetrics(5, 0)
    for (const pid of served.livePids) await signal(pid, 'SIGKILL')
    await served.event('idle', ({ kid }) => kid === 6)
    await waitForMetrics(5, 0)
  },
)

withServer(
  'kid metrics: an app that listens by itself can share them too',
  (t) => ({
    app: fixture('listening/counts.js'),
    kids: 3,
    pick: 'fair',
    control: socketPath(t),
    // On a busy machine, a kid may still be reporting when it exits.
    mayLog: [/^could not send the metrics to the parent/],
  }),
  async (t, served) => {
    const { server } = served
    for (let i = 0; i < 6; i++) await fetchBody(served)
    let text = ''
    // Retry, because a kid on a busy machine may report late.
    await waitUntil(async () => {
      text = (await ask(server.options.control as string, '/metrics')).text
      return /^preforkd_metrics_late_kids 0$/m.test(text)
    }, 'all kids to answer')
    t.match(text, /^shop_orders(\{\})? 6$/m)
    await fetchBody(served)
    const goneEvents = [1, 2, 3].map((number) => served.event('gone', ({ kid }) => kid === number))
    await server.reload()
    await Promise.all(goneEvents)
    text = (await ask(server.options.control as string, '/metrics')).text
    t.match(text, /^shop_orders(\{\})? 7$/m, 'a kid reports once more when it exits')
  },
)

void t.test(
  'kid metrics: promtool accepts them',
  {
    skip: hasPromtool ? false : 'needs promtool',
  },
  async (t) => {
    t.equal(promtoolProblems(metricsText), '')
  },
)
