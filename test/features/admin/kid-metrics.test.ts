/** The metrics of a handler on the server's page: those of all kids, whether they live, are held up, or have gone. */

import { fileURLToPath } from 'node:url'
import t from 'tap'
import { bodyOf } from '../../clients/http.js'
import { signal, until } from '../../harness/processes.js'
import { fixture, socketPath, withServer } from '../../harness/served.js'
import { ask } from './asking.js'
import { faultsOf, hasPromtool } from './promtool.js'

let page = ''
const handler = fileURLToPath(new URL('../../../examples/metrics/handler.js', import.meta.url))

withServer(
  'the metrics of all kids are added up, and never fall',
  (t) => ({
    ...{ handler, protocol: 'http', messages: 'on', kids: 2, control: socketPath(t) },
    logs: [/^kid \d ended by SIGKILL/],
  }),
  async (t, served) => {
    const { server } = served
    let last = 0
    /** Settles once the page shows so many requests, and so many kids that were late. */
    const shows = (requests: number, late: number) => {
      const isSo = async () => {
        page = (await ask(server.options.control as string, '/metrics')).text
        const numberOf = (name: string) => Number(new RegExp(`^${name} (.*)$`, 'm').exec(page)?.[1])
        const now = numberOf('shop_requests_total{method="GET"}')
        if (now < last) t.fail(`${now} requests, after ${last}`)
        last = now
        return now === requests && numberOf('preforkd_metrics_late_kids') === late
      }
      return until(isSo, `a page with ${requests} requests and ${late} late kids`)
    }
    for (let i = 0; i < 3; i++) await bodyOf(served)
    await shows(3, 0)
    t.match(page, /^preforkd_messages_total{way="from kids"} [1-9]/m)

    t.comment('a kid that does not answer counts with its last numbers')
    for (const pid of served.living) await signal(pid, 'SIGSTOP')
    await shows(3, 2)
    for (const pid of served.living) process.kill(pid, 'SIGCONT')
    await shows(3, 0)

    t.comment('so do those that have gone')
    await bodyOf(served)
    await server.reload()
    await served.event('gone', () => true, 2)
    await bodyOf(served)
    await shows(5, 0)
    for (const pid of served.living) await signal(pid, 'SIGKILL')
    await served.event('idle', ({ kid }) => kid === 6)
    await shows(5, 0)
  },
)

withServer(
  'a program that listens shares its metrics too',
  (t) => ({
    ...{ app: fixture('listening/counts.js'), kids: 3, pick: 'fair' },
    control: socketPath(t),
    // On a busy machine, a kid may still be telling them when it ends.
    mayLog: [/^the parent does not know the metrics/],
  }),
  async (t, served) => {
    const { server } = served
    for (let i = 0; i < 6; i++) await bodyOf(served)
    let text = ''
    // Kids that are held up are late.
    await until(async () => {
      text = (await ask(server.options.control as string, '/metrics')).text
      return /^preforkd_metrics_late_kids 0$/m.test(text)
    }, 'all kids to answer')
    t.match(text, /^shop_orders(\{\})? 6$/m)
    await bodyOf(served)
    const gone = [1, 2, 3].map((number) => served.event('gone', ({ kid }) => kid === number))
    await server.reload()
    await Promise.all(gone)
    text = (await ask(server.options.control as string, '/metrics')).text
    t.match(text, /^shop_orders(\{\})? 7$/m, 'a kid tells them once more at its end')
  },
)

void t.test(
  'Prometheus finds nothing wrong with them',
  {
    skip: hasPromtool ? false : 'needs promtool',
  },
  async (t) => {
    t.equal(faultsOf(page), '')
  },
)
