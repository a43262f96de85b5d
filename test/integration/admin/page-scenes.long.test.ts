/** What an operator reads on the status page during deploys, crashes and restarts. */

import { type Test, test } from 'tap'
import { SampleHistory, type StatusSample } from '../../../src/features/admin/report/samples.js'
import { sendRequest } from '../../support/clients/http.js'
import { FakeServer } from '../../support/fakes/status-page/reports.js'
import { servePage } from '../../support/fakes/status-page/server.js'
import { freePort } from '../../support/harness/addresses.js'
import { letTimePass, signal, waitUntil } from '../../support/harness/processes.js'
import type { CliRun } from '../../support/harness/run.js'
import { Site } from '../cli/releases.js'
import {
  type BrowserPage,
  skip,
  takeScreenshot,
  textWaiter,
  timeoutMs,
  withPage,
} from './browser.js'

/** An app that answers with `status`, but not under /hold. It listens once `gate` exists. */
const app = (status = 200, gate = '.') => ({
  'server.js': `
const server = require('node:http').createServer(({ url }, response) => {
  if (!url.startsWith('/hold')) response.writeHead(url.startsWith('/fail') ? 500 : ${status}).end()
})
const timer = setInterval(() => {
  if (!require('node:fs').existsSync(${JSON.stringify(gate)})) return
  clearInterval(timer)
  server.listen(0)
}, 20)`,
})

interface Scene {
  readonly site: Site
  readonly run: CliRun
  readonly page: BrowserPage
  readonly waitForText: ReturnType<typeof textWaiter>
  /** Starts the server again, with the same status address. */
  start(): Promise<CliRun>
}

/** Starts the release `one`, and opens its status page. */
async function withScene(
  t: Test,
  flags: readonly string[],
  play: (scene: Scene) => Promise<void>,
  env: NodeJS.ProcessEnv = {},
): Promise<void> {
  const site = new Site(t)
  site.link('one', app())
  const port = await freePort()
  const args = ['--status', `127.0.0.1:${port}`, ...flags, 'current/server.js']
  const start = () => site.start(args, { cwd: site.root, env, timeoutMs })
  const run = await start()
  await withPage(t, `http://127.0.0.1:${port}/`, async (page) => {
    const waitForText = textWaiter(t, page)
    await waitForText('about', 'generation 1')
    await play({ site, run, page, waitForText, start })
  })
}

/** Sends up to 20 requests per second until `task` has settled. */
async function withTraffic<T>(run: CliRun, task: Promise<T>, path = '/'): Promise<T> {
  let isDone = false
  const result = task.finally(() => {
    isDone = true
  })
  const sendRequests = async () => {
    while (!isDone) await Promise.all([sendRequest(run.address(), path), letTimePass(50)])
  }
  return (await Promise.all([result, sendRequests()]))[0]
}

const readTexts = async (page: BrowserPage, selector: string) =>
  (await page.locator(selector).allInnerTexts()).map((text) => text.replace(/\s+/g, ' ').trim())

/** Asserts that `status` prints the page's line with this label, apart from ages. */
async function assertSameAsStatus(t: Test, { site, page }: Scene, label: string): Promise<void> {
  const withoutAges = (text: string) => text.replace(/ +/g, ' ').replace(/\b\d+s\b/g, 'Ns')
  const findLine = (lines: string[]) =>
    lines.map(withoutAges).find((line) => line.startsWith(label))
  const shown = findLine(await readTexts(page, '.lines li'))
  t.equal(shown ?? 'no such line on the page', findLine((await site.ctl('status')).split('\n')))
}

async function crashKid(site: Site): Promise<number> {
  const [kid] = (await site.status()).kids
  await signal(kid?.pid as number, 'SIGKILL')
  return kid?.number as number
}

/** Opens requests that get no response, and waits until kids hold `heldCount` of them. */
async function holdRequests({ run, site }: Scene, count: number, heldCount = count) {
  const send = 'GET /hold HTTP/1.1\r\nHost: a\r\n\r\n'
  const clients = Array.from({ length: count }, () => run.client({ send, timeout: timeoutMs }))
  await waitUntil(async () => (await site.status()).counters.held >= heldCount, 'held requests')
  return clients
}

const scenes: Record<string, (t: Test) => Promise<void>> = {
  'a slow reload shows its step, and explains the extra kid': (t) =>
    withScene(t, ['--kids', '2'], async (scene) => {
      const { site, run, page, waitForText } = scene
      site.link('two', app(200, site.path('gates', 'open')))
      await waitForText('troubles', 'another release, which a reload will deploy')
      const reload = site.ctl('reload')
      await withTraffic(run, waitForText('troubles', 'in progress: generation 2 is starting'))
      await waitForText('pool', '3 for now, normally at most 2')
      await assertSameAsStatus(t, scene, 'reload')
      await takeScreenshot(page, 'slow-reload')
      site.write('gates', { open: '' })
      await withTraffic(run, reload)
      await waitForText('events', 'Reloaded: generation 2 is serving')
      await page.locator('#troubles li', { hasText: 'reload' }).waitFor({ state: 'detached' })
      await waitForText('pool', '2 of at most 2')
      await run.stop(t)
    }),

  'a reload of one copy says what the old kid waits for': (t) =>
    withScene(
      t,
      ['--status-full', '--reload-check', 'off', '--leave-timeout', '10m'],
      async (scene) => {
        const { site, run, page, waitForText } = scene
        const [client] = await holdRequests(scene, 1)
        const reload = site.ctl('reload')
        await waitForText('troubles', 'kid 1 waits for a request (in progress: GET /hold)')
        await waitForText(
          'troubles',
          'in progress: generation 2 is waiting for 1 older kid to exit',
        )
        await takeScreenshot(page, 'predrain')
        client?.socket.resetAndDestroy()
        await reload
        await page.locator('#troubles li', { hasText: 'waits for' }).waitFor({ state: 'detached' })
        await run.stop(t)
      },
    ),

  'rejected code on disk is explained, also after the last kid has died': (t) =>
    withScene(t, ['--kids', '2', '--status-full', '--restart-delay', '5m'], async (scene) => {
      const { site, run, page, waitForText } = scene
      site.write('one', app(500))
      t.match(await withTraffic(run, site.ctl('reload')), /^1: reload failed: .* keeps serving/)
      await waitForText('pool', '2 of at most 2')
      await waitForText('troubles', `kid ${await crashKid(site)} ended by SIGKILL`)
      await waitForText('troubles', 'the code on disk was rejected: no kids will be started')
      for (const label of ['on disk', 'generation', 'crashes'])
        await assertSameAsStatus(t, scene, label)
      await takeScreenshot(page, 'rejected')

      await crashKid(site)
      const client = run.client({ send: 'GET / HTTP/1.0\r\n\r\n', timeout: timeoutMs })
      await waitForText('troubles', 'was rejected: new kids start from it anyway')
      await waitForText('kid', 'There are no kids')
      t.notMatch((await readTexts(page, '#head')).join(), /serving|are busy/i)
      await assertSameAsStatus(t, scene, 'on disk')
      await takeScreenshot(page, 'rejected-without-kids')
      client.socket.destroy()
      await run.stop(t)
    }),

  'after a restart, nothing of the earlier server is left': (t) =>
    withScene(
      t,
      ['--kids', '1', '--slots', '1'],
      async (scene) => {
        const { site, run, page, waitForText, start } = scene
        const clients = await holdRequests(scene, 4, 1)
        await waitForText('troubles', 'all kids are busy')
        await site.ctl('kill 1')
        await waitForText('troubles', 'last connection lost at')
        await waitForText('legend', 'Overload')
        await takeScreenshot(page, 'before-restart')
        await site.ctl('stop now')
        await run.end(t)
        for (const { socket } of clients) socket.destroy()
        await waitForText('phase', 'No response')

        const nextRun = await start()
        await waitForText('events', /^[\d:]+The server is ready$/)
        await waitForText('facts', 'no kid')
        // A busy machine may add a line of its own.
        t.notMatch((await readTexts(page, '#troubles li')).join('\n'), /^(?!trouble .*CPU)./m)
        t.equal(await page.locator('#legend span, .over, .loss').count(), 0, 'clean charts')
        await takeScreenshot(page, 'after-restart')
        await nextRun.stop(t)
      },
      { PREFORKD_TIME_SCALE: '1' },
    ),

  'each crash has its own time, kid and count of lost connections': (t) =>
    withScene(t, ['--kids', '1'], async (scene) => {
      const { site, run, page, waitForText } = scene
      for (const kid of [1, 2]) {
        await holdRequests(scene, 2)
        t.equal(await crashKid(site), kid)
        await waitForText('troubles', new RegExp(`${kid}; latest at [\\d:]+, kid ${kid}`))
      }
      await waitForText('events', 'Kid 2 exited')
      await waitForText('figures', 'Lost in 10 min4')
      await waitForText('troubles', '4 lost')
      const rows = (await readTexts(page, '#events li')).filter((row) => row.includes('Kid'))
      t.strictSame(
        rows.map((row) => /^[\d:]{8} . (Kid \d (died with 2 connections|exited))/.exec(row)?.[1]),
        [2, 1].flatMap((kid) => [`Kid ${kid} died with 2 connections`, `Kid ${kid} exited`]),
      )
      await takeScreenshot(page, 'crashes')
      await run.stop(t)
    }),

  'a canceled canary is no failure, and a rollback is no deploy': (t) =>
    withScene(t, ['--kids', '1', '--canary', '10m', '--status-full'], async (scene) => {
      const { site, run, page, waitForText } = scene
      site.link('two', app())
      const promoted = site.ctl('reload')
      await waitForText('canary-title', 'generation 2 has run for')
      await waitForText('troubles', 'in progress: generation 2 is being checked on real traffic')
      await takeScreenshot(page, 'canary')
      await site.ctl('promote')
      await promoted
      site.link('three', app())
      const canceled = site.ctl('reload')
      await waitForText('canary-title', 'generation 3 has run for')
      await site.ctl('rollback')
      await canceled
      await waitForText('events', 'A reload was canceled: the canary of generation 3')
      await waitForText('facts', 'the last reload was canceled at')
      await assertSameAsStatus(t, scene, 'generation')
      await takeScreenshot(page, 'canceled-canary')
      await site.ctl('rollback')
      await waitForText('events', 'Rolled back: generation 4')
      await waitForText('facts', 'last rollback at')
      t.notMatch((await readTexts(page, '#head, #events')).join(), /failed/)
      await takeScreenshot(page, 'rollback')
      await run.stop(t)
    }),

  'on a phone, a long path and the options fit, and the error rate names its window': (t) =>
    withScene(t, ['--kids', '1', '--status-full'], async ({ site, run, page, waitForText }) => {
      await page.setViewportSize({ width: 390, height: 800 })
      const path = `/fail/${'verylongname'.repeat(6)}`
      await withTraffic(run, waitForText('phase', 'Requests are failing: GET /fail/very'), path)
      await waitForText('first', /in the last 10 s; [1-9]\d* in total/)
      await takeScreenshot(page, 'phone', false)
      await page.locator('summary', { hasText: 'Effective options' }).click()
      const value = page.locator('#options td:nth-child(2)', { hasText: site.path('control') })
      t.ok((await value.boundingBox()).width > 300, 'a value has the width of the screen')
      const overflows = 'head.scrollWidth > head.clientWidth || document.body.scrollWidth > 390'
      t.equal(await page.evaluate(overflows), false, 'nothing is wider than its box')
      await value.click()
      await takeScreenshot(page, 'phone-options', false)
      await run.stop(t)
    }),

  'an app that runs as one copy by default names --kids, and no other option': (t) =>
    withScene(t, [], async (scene) => {
      const { site, run, page, waitForText } = scene
      await waitForText('facts', /runs as one copy; .* --kids/)
      await assertSameAsStatus(t, scene, 'copies')
      site.link('two', app(200, site.path('gates', 'open')))
      const reload = site.ctl('reload')
      await waitForText('troubles', 'in progress: generation 2 is starting')
      await takeScreenshot(page, 'one-copy')
      await crashKid(site)
      t.match(await reload, /^1: reload failed/)
      t.notMatch(await site.ctl('status'), /single|reload-?step/i)
      await run.stop(t)
    }),

  "the day's peak is that of the busiest second, not of an average": async (t) => {
    const spec = { scene: 'empty', kids: 1, requests: true } as const
    const history = new SampleHistory()
    const seconds = new FakeServer(spec).samples(Date.now()).slice(-150)
    const withRate = ({ requests }: StatusSample, perSecond: number) =>
      requests && { ...requests, perSecond }
    for (const [i, sample] of seconds.entries()) {
      // One burst is in a complete minute, and the other in the current one.
      const requests = withRate(sample, i === 70 ? 300 : 5)
      history.add({ ...sample, requests, waiting: i === 140 ? 77 : 0 }, () => withRate(sample, 10))
    }
    const server = await servePage(spec)
    t.teardown(() => server.close())
    await withPage(t, server.url, async (page) => {
      await page.route(/\/samples/, (route) => {
        const query = new URL(route.request().url()).searchParams
        return route.fulfill({
          json: history.samplesSince(Number(query.get('after')), query.get('per')),
        })
      })
      await page.reload()
      await page.locator('details:has(#minutes) > summary').click()
      await textWaiter(t, page)('minutes', 'min ago300')
      await page.locator('#day').click()
      await textWaiter(t, page)('minutes', '0 to 1 h ago')
      t.match(await readTexts(page, '#minutes tbody tr'), [/^0 to 1 h ago 300 77 /])
      await takeScreenshot(page, 'peaks')
    })
  },
}

test('status page scenes', { skip }, async (t) => {
  t.jobs = 4
  await Promise.all(
    Object.entries(scenes).map(([title, play]) => t.test(`status page: ${title}`, play)),
  )
})
