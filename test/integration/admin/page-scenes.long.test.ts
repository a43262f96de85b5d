/** What an operator reads on the status page during deploys, crashes and restarts. */

import { pathToFileURL } from 'node:url'
import { type Test, test } from 'tap'
import { SampleHistory, type StatusSample } from '../../../src/features/admin/report/samples.js'
import { writeReport } from '../../../src/tools/herd/show/write-report.js'
import { sendRequest } from '../../support/clients/http.js'
import { sampleRun } from '../../support/fakes/herd-results.js'
import { FakeServer } from '../../support/fakes/status-page/reports.js'
import { servePage } from '../../support/fakes/status-page/server.js'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { isAlive, letTimePass, signal, waitUntil } from '../../support/harness/processes.js'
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

/**
 * An app that answers with `status`, but not under /hold or /hang. It listens once `gate` exists.
 * Under /slow, a kid fails if there is a file PID.fails.
 */
const app = (status = 200, gate = '.') => ({
  'server.js': `
const server = require('node:http').createServer(({ url }, response) => {
  while (url === '/hang');
  if (url === '/slow') {
    const fails = require('node:fs').existsSync(__dirname + '/' + process.pid + '.fails')
    setTimeout(() => response.writeHead(fails ? 500 : 200).end(), 30)
  } else if (!url.startsWith('/hold')) response.writeHead(url.startsWith('/fail') ? 500 : ${status}).end()
})
const timer = setInterval(() => {
  if (!require('node:fs').existsSync(${JSON.stringify(gate)})) return
  clearInterval(timer)
  server.listen(0)
}, 20)`,
})

const brokenApp = { 'server.js': "throw new Error('broken on purpose')" }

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

/** Fetches a route of the status address, over a connection of the page. */
const fetchInPage = (page: BrowserPage, path: string) =>
  page.evaluate(`fetch('${path}').then((response) => response.text())`)

/** The banner and the events, without what a busy machine may add. */
const readStory = async (page: BrowserPage) =>
  (await readTexts(page, '#troubles li, #events li')).filter((text) => !/CPU/.test(text)).join('\n')

async function stopNewParent(t: Test, { site, run }: Scene): Promise<void> {
  t.match(await site.ctl('stop'), /^stopped/)
  t.equal(await run.end(t), 0)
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
      t.match(await fetchInPage(page, 'metrics'), /result="failed"} 0\n.*result="canceled"} 1\n/)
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

  'one copy that keeps the code of a failed reload says so, also without traffic': (t) =>
    withScene(t, ['--status-full'], async (scene) => {
      const { site, run, page, waitForText } = scene
      site.write('one', app(500))
      await withTraffic(run, waitForText('first', /Requests per second[\d.]+[1-9]\d* in total/))
      const reloadedAt = Date.now()
      t.match(await withTraffic(run, site.ctl('reload')), /^1: reload failed/)
      await waitForText('phase', 'Serving the code of a failed reload')
      await waitForText('troubles', /2 for \d+s, which has failed and was not rolled back/)
      t.ok((await site.status()).generationSince > reloadedAt, 'the age is that of generation 2')
      await assertSameAsStatus(t, scene, 'generation')
      await takeScreenshot(page, 'failed-code-serves')
      site.write('one', app())
      t.match(await site.ctl('reload'), /^reloaded/)
      await page.locator('#troubles li', { hasText: 'failed' }).waitFor({ state: 'detached' })
      t.match((await site.status()).release, { failed: false })
      await run.stop(t)
    }),

  'in the upgrade of a pool, the page follows the new parent while the old one drains': (t) =>
    withScene(t, ['--kids', '3', '--upgrade', 'on', '--status-full'], async (scene) => {
      const { site, run, page, waitForText } = scene
      const [client] = await holdRequests(scene, 1)
      const oldPid = (await site.status()).pid
      site.link('two', app(200, site.path('gates', 'open')))
      const upgrade = site.ctl('upgrade')
      await waitForText('troubles', /in progress for \d+s: the new parent is starting/)
      const queued = [site.ctl('reload'), site.ctl('upgrade')]
      await run.logged(/^admin command: \/reload/)
      await run.logged(/^admin command: \/upgrade/, 2)
      await takeScreenshot(page, 'pool-upgrading')
      site.write('gates', { open: '' })
      t.match(await upgrade, /^the new parent is up/)
      t.match(await Promise.all(queued), [
        /^1: this reload did not run, .* repeat the command/,
        /^1: this upgrade did not run, .* repeat the command/,
      ])
      await waitForText('about', `pid ${(await site.status()).pid} `)
      await waitForText('events', 'Upgraded: this parent has taken over')
      await assertSameAsStatus(t, scene, 'upgrade')
      t.ok(isAlive(oldPid), 'the old parent still drains')
      await takeScreenshot(page, 'pool-upgraded')
      client?.socket.resetAndDestroy()
      await stopNewParent(t, scene)
    }),

  'the upgrade of one copy is shown while it runs, and then its result': (t) =>
    withScene(t, ['--upgrade', 'on'], async (scene) => {
      const { site, run, page, waitForText } = scene
      site.link('two', app(200, site.path('gates', 'open')))
      const upgrade = site.ctl('upgrade')
      await run.logged(/^upgrade: the old kids must exit/)
      await waitForText('kid', 'There are no kids')
      await waitForText('phase', 'Upgrading')
      await waitForText('troubles', /in progress for \d+s: the new parent is starting/)
      await assertSameAsStatus(t, scene, 'upgrade')
      const { port } = new URL(String(await page.evaluate('location.href')))
      for (let i = 0; i < 10; i++) {
        const { text } = await sendRequest(Number(port), '/status')
        t.match(JSON.parse(text).upgrade, { state: 'running' }, 'only the old parent answers')
      }
      await takeScreenshot(page, 'one-copy-upgrading')
      site.write('gates', { open: '' })
      await upgrade
      await waitForText('troubles', /completed at [\d:]+: this parent has taken over/)
      await waitForText('events', 'Upgraded')
      await takeScreenshot(page, 'one-copy-upgraded')
      await stopNewParent(t, scene)
    }),

  'a failed upgrade of one copy is neither a rollback nor a reload': (t) =>
    withScene(t, ['--upgrade', 'on', '--status-full'], async (scene) => {
      const { site, run, page, waitForText } = scene
      site.write('one', app(200, site.path('gates', 'open')))
      site.link('two', brokenApp)
      t.match(await site.ctl('upgrade'), /^1: the new parent ended/)
      await waitForText('troubles', /so the old parent is starting its kids again: .*on purpose/)
      await takeScreenshot(page, 'one-copy-upgrade-failed-starting')
      t.notMatch(await readStory(page), /rollback|reload:? in progress/i)
      site.write('gates', { open: '' })
      await waitForText('events', 'The old parent has started its kids again')
      await waitForText('troubles', /failed at [\d:]+, so the old parent was kept/)
      await assertSameAsStatus(t, scene, 'upgrade')
      await takeScreenshot(page, 'one-copy-upgrade-failed')

      site.write('one', brokenApp)
      await site.ctl('upgrade')
      await waitForText('events', "The restart of the old parent's kids failed")
      t.notMatch(await readStory(page), /roll(ed )?back|reload failed|reloaded/i)
      await takeScreenshot(page, 'one-copy-upgrade-failed-in-place')
      await run.stop(t)
    }),

  'a failed upgrade of a pool is shown, on the public address without its reason': (t) =>
    withScene(t, ['--kids', '2', '--upgrade', 'on'], async ({ site, run, page, waitForText }) => {
      site.link('two', brokenApp)
      await site.ctl('upgrade')
      await waitForText('troubles', /failed at [\d:]+, so the old parent was kept/)
      await waitForText('events', 'An upgrade failed')
      t.notMatch(await readStory(page), /on purpose/)
      t.match(await site.ctl('status'), /\nupgrade +failed at .*on purpose/)
      await takeScreenshot(page, 'pool-upgrade-failed')
      await run.stop(t)
    }),

  'a rejection ends when one copy starts from the repaired code': (t) =>
    withScene(t, [], async ({ site, run, page, waitForText }) => {
      site.write('one', brokenApp)
      await site.ctl('reload')
      await waitForText('troubles', 'the code on disk was rejected')
      site.write('one', app())
      await page.locator('#troubles li', { hasText: 'rejected' }).waitFor({ state: 'detached' })
      t.match(await sendRequest(run.address(), '/'), { status: 200 })
      t.notMatch(await site.ctl('status'), 'rejected')
      await takeScreenshot(page, 'repaired')

      site.link('two', brokenApp)
      t.match(await site.ctl('reload'), /; the old release, .*one, is being started again$/)
      t.match(await sendRequest(run.address(), '/'), { status: 200 })
      await waitForText(
        'troubles',
        'points to another release, but kids start from the current one',
      )
      await waitForText('states', 'idle')
      await takeScreenshot(page, 'rejected-symlink')
      await run.stop(t)
    }),

  'a failing kid is named and marked, and a kill reads as a sentence': (t) =>
    withScene(t, ['--kids', '3', '--status-full', '--hang-timeout', '1s'], async (scene) => {
      const { site, run, page, waitForText } = scene
      const { number, pid } = (await site.status()).kids[1] ?? {}
      site.write('one', { [`${pid}.fails`]: '' })
      const isNamed = waitForText('troubles', new RegExp(`Kid ${number} is failing: .* and 0 of`))
      await Promise.all([1, 2, 3].map(() => withTraffic(run, isNamed, '/slow')))
      t.strictSame(await readTexts(page, '#kids .failing .number'), [`Kid ${number}`])
      t.match(await site.ctl('status'), `Kid ${number} is failing`)
      await takeScreenshot(page, 'failing-kid')
      const client = run.client({ send: 'GET /hang HTTP/1.0\r\n\r\n', timeout: timeoutMs })
      await waitForText('troubles', /1 kid for hanging; latest at [\d:]+, kid \d/)
      await waitForText('events', 'was killed for hanging')
      await takeScreenshot(page, 'killed-kid')
      client.socket.destroy()
      await run.stop(t)
    }),

  'the title of a background tab follows the server': (t) =>
    withScene(t, ['--kids', '1'], async ({ site, run, page }) => {
      // A headless browser has no background tabs.
      await page.evaluate(`Object.defineProperty(document, 'hidden', { value: true })`)
      await site.ctl('park')
      await waitUntil(async () => (await page.title()) === '! preforkd: parked', 'the title')
      await run.stop(t)
      await waitUntil(async () => /no response$/.test(await page.title()), 'the last title')
      await takeScreenshot(page, 'background-tab')
    }),

  "on a phone, the lab's summary shows every column": async (t) => {
    const { href } = pathToFileURL(writeReport(shortTempDirectory(t), sampleRun()))
    await withPage(t, href, async (page) => {
      await page.setViewportSize({ width: 390, height: 900 })
      const boxes = `[...document.querySelectorAll('.summary, .summary :is(th, td)')]`
      const cutTexts = `${boxes}.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.textContent)`
      t.strictSame(await page.evaluate(cutTexts), [])
      t.ok(await page.locator('.summary td').count())
      await page.evaluate(`document.querySelector('.summary').scrollIntoView()`)
      await takeScreenshot(page, 'lab-phone', false)
      await page.evaluate(`document.querySelector('.hollow').closest('figure').scrollIntoView()`)
      await takeScreenshot(page, 'lab-phone-wakeups', false)
    })
  },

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
