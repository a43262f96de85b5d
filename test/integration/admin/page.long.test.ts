/** The status page in a real browser: changes in the server appear without a page reload. */

import { test } from 'tap'
import { ask } from '../../support/clients/admin.js'
import { servePage } from '../../support/fakes/status-page/server.js'
import { signal } from '../../support/harness/processes.js'
import {
  handlerOptions,
  type ServerOptions,
  withServer,
} from '../../support/harness/test-server.js'
import { skip, takeScreenshot, textWaiter, timeoutMs, withPage } from './browser.js'

const title = 'status page: a browser shows changes in the server as they happen'
const hostileMarkup = '<img src=x onerror=alert(1)>'

const options: ServerOptions = {
  ...handlerOptions('labels'),
  kids: 2,
  status: '127.0.0.1:0',
  statusFull: 'on',
  name: 'seen',
  logs: [/^kid \d died: 1 connection lost/],
  mayLog: [/^kid \d ended/],
}

if (skip !== false) void test(title, { skip }, async () => {})
else {
  withServer(title, options, async (t, served) => {
    const { msg } = await served.logged(/^status at /)
    const url = `http://${msg.replace('status at ', '')}/`
    await withPage(t, url, async (page) => {
      let loads = 0
      page.on('load', () => loads++)
      const waitForText = textWaiter(t, page)
      await waitForText('phase', 'Serving')
      await waitForText('about', 'server seen')
      await waitForText('about', `${served.server.url} \u00B7 overload mode graceful`)
      const rangeSeconds = -Number(await page.locator('#charts').getAttribute('aria-valuemin'))
      t.ok([60, 120, 180].includes(rangeSeconds), `the charts span the uptime: ${rangeSeconds} s`)
      for (const summary of ['Effective options', 'Kid starts and exits']) {
        await page.locator('summary', { hasText: summary }).click()
      }
      await waitForText('options', 'statusFull')

      t.comment('an overload begins and ends')
      const holders = [1, 2].map(() => served.client({ send: hostileMarkup, timeout: timeoutMs }))
      await Promise.all(holders.map(({ answered }) => answered))
      await waitForText('held', hostileMarkup)
      await waitForText('kids', hostileMarkup)
      const lateClient = served.client({ send: hostileMarkup, timeout: timeoutMs })
      await waitForText('phase', 'Overloaded')
      await waitForText('troubles', 'all kids are busy')
      await waitForText('events', 'Overload began')
      for (const client of holders) client.socket.destroy()
      await waitForText('events', 'Overload ended')
      await waitForText('phase', 'Serving')

      t.comment('a kid dies and is replaced')
      await lateClient.answered
      const holder = served.server.status().kids.find(({ held }) => held === 1)
      await signal(holder?.pid as number, 'SIGKILL')
      await waitForText('events', `Kid ${holder?.number} died with 1 connection: ${hostileMarkup}`)
      await waitForText('events', `Kid ${holder?.number} exited on SIGKILL`)
      await waitForText('troubles', '1 lost, 0 shed, 0 cut; last connection lost at ')
      await waitForText('troubles', `kid ${holder?.number} ended by SIGKILL`)
      t.equal(await page.locator('.lines li', { hasText: 'crashes' }).count(), 1, 'shown once')
      await waitForText('lifecycle', 'Kid 3 came up')
      await waitForText('kids', '3idle')

      t.comment('a reload')
      await served.server.reload()
      await waitForText('events', 'Reloaded: generation 2 is serving')
      await waitForText('about', 'generation 2')
      t.equal(loads, 0, 'the page was not reloaded')
    })
    const { port, hostname: host } = new URL(url)
    const { headers } = await ask({ kind: 'tcp', name: '', host, port: Number(port) }, '/')
    t.match(headers['content-security-policy'], /^default-src 'none'; script-src 'sha256-/)
  })

  withServer(
    "status page: a kid's card and its row show its failures",
    { ...options, ...handlerOptions('throws'), kids: 1, logs: [], mayLog: [/I throw|handler/] },
    async (t, served) => {
      const { msg } = await served.logged(/^status at /)
      await withPage(t, `http://${msg.replace('status at ', '')}/`, async (page) => {
        const waitForText = textWaiter(t, page)
        await served.client({ send: 'hello' }).outcome
        await waitForText('kids', '1 connection done, 1 failed')
        await page.locator('details:has(#kid-rows) > summary').click()
        await waitForText('kid-rows th:nth-child(9)', 'Failed')
        await waitForText('kid-rows td:nth-child(9)', '1')
      })
    },
  )

  withServer(
    'status page: a kid with a client and a free slot is serving',
    { ...options, kids: 1, slots: 2, logs: [] },
    async (t, served) => {
      const { msg } = await served.logged(/^status at /)
      await withPage(t, `http://${msg.replace('status at ', '')}/`, async (page) => {
        const client = served.client({ send: 'a label', timeout: timeoutMs })
        await textWaiter(t, page)('kids', 'Kid 1serving')
        client.socket.destroy()
      })
    },
  )

  test('status page: with 400 kids in trouble it names the problems, and works by keyboard', async (t) => {
    const pageServer = await servePage({ scene: 'trouble', kids: 400, requests: true })
    t.teardown(() => pageServer.close())
    await withPage(t, pageServer.url, async (page) => {
      const waitForText = textWaiter(t, page)
      await waitForText('phase', 'Requests are failing')
      await waitForText('troubles', 'all kids are busy')
      await waitForText('troubles', '21 kids are blocked')
      await waitForText('troubles', '8.3% of responses are server errors')
      await waitForText('troubles', 'the last reload failed')
      await waitForText('failed', 'POST /orders/*/pay')
      await waitForText('first', 'Response time, p992.3s')
      await waitForText('states', '21 blocked')
      t.equal(await page.locator('#kids > *').count(), 400)
      // This scene has 120 routine kid events, which must not hide these.
      await waitForText('events', 'Kid 70 was killed for hanging')
      await waitForText('events', 'The server is ready')
      pageServer.sendEvent({ id: 1_000, kind: 'shed', at: Date.now(), listener: 0, count: 8 })
      await waitForText('events', '20 connections shed since')
      t.equal(await page.locator('#events li', { hasText: 'shed' }).count(), 1)
      await takeScreenshot(page, '400-kids')

      t.comment('keys select a kid, and a point in the charts')
      await page.locator('#kids').focus()
      await page.keyboard.press('End')
      await waitForText('kid', 'Kid 440: ')
      const charts = page.locator('#charts')
      await charts.focus()
      await page.keyboard.press('PageDown')
      t.equal(await charts.getAttribute('aria-valuenow'), '-60')
      t.match(await charts.getAttribute('aria-valuetext'), /^\d\d:\d\d:\d\d: .*Waiting \d+/)
      await page.keyboard.press('Escape')
      t.match(await charts.getAttribute('aria-valuetext'), /^now: /)

      t.comment('the 24-hour view')
      await page.locator('#day').click()
      await waitForText('times', '24 h ago')
      await waitForText('charts', 'Errors (5xx), in %')

      t.comment('another server, which counts no requests, takes over the address')
      pageServer.show({ scene: 'empty', kids: 4 })
      await waitForText('phase', 'Serving')
      await waitForText('first', 'Connections0per second')
      await waitForText('first', 'Lost in 10 min0none since startup')
      t.notMatch(
        await charts.getAttribute('aria-valuetext'),
        '-',
        'the counters restart without negative values',
      )
      t.equal(await page.locator('#kids > *').count(), 4)

      await pageServer.close()
      await waitForText('phase', 'No response')
    })
  })
}
