/**
 * An HTTP app that keeps working after its client disconnects holds the slot until it is done. One
 * that has stopped does not.
 */

import { connect, constants } from 'node:http2'
import { text } from 'node:stream/consumers'
import { Connection, fetchBody } from '../../support/clients/http.js'
import { rawGet, rawPost } from '../../support/clients/raw-http.js'
import { adjustedNow } from '../../support/harness/adjusted-timeout.js'
import { withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { fixture, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const app = { ...httpApp('works-on'), mayLog: [/^overload /] }

const { NGHTTP2_CANCEL: cancelled } = constants

/** Longer than an app's grace period for stopping, and much shorter than its limit for working. */
const limitMs = 5_000

withServer(
  'abandoned request: with one slot, no other request starts while the app is still working',
  app,
  async (t, served) => {
    for (const style of [
      'promise',
      'promise-without-an-end',
      'callback',
      'callback-that-has-begun',
      'callback-with-a-log',
    ]) {
      const client = new Connection(served)
      void client.request(`/${style}`)
      await served.logged(new RegExp(`^begins /${style}$`))
      await client.disconnect('reset')
      t.equal(await fetchBody(served), 'beside 0', style)
    }
    await served.until(() => served.server.status().kids[0]?.held === 0, 'the slot to be free')
    await served.assertCounters(t, { accepted: 10, done: 10, cut: 0, lost: 0 })
  },
)

withServer(
  'abandoned request: the slot is freed soon if the app stops without ending its response',
  app,
  async (t, served) => {
    for (const style of [
      'events',
      'pipe',
      'gone',
      'drain',
      'destroys',
      'destroys-its-socket',
      'upload',
      'awaited-upload',
    ]) {
      const isUpload = style.endsWith('upload')
      const requestText = isUpload
        ? rawPost(10, 'half').replace('/', `/${style}`)
        : rawGet(`/${style}`)
      const client = served.client({ send: requestText })
      await served.logged(new RegExp(`^begins /${style}$`))
      if (style.startsWith('destroys')) await client.outcome
      else client.socket.resetAndDestroy()
      t.equal(await fetchBody(served, { path: '/', timeout: limitMs }), 'beside 0', style)
    }
  },
)

withServer(
  'abandoned request, HTTP/2: a reset stream or closed connection keeps its slot only while the app works',
  { ...app, handler: fixture('apps/works-on-http2.js') },
  async (t, served) => {
    const otherSession = connect(served.server.url)
    const sendRequest = () => withTimeout(text(otherSession.request({ ':path': '/' })), 'an answer')
    for (const style of ['promise', 'callback', 'events']) {
      for (const closeTarget of ['stream', 'connection']) {
        const session = connect(served.server.url)
        const stream = session.request({ ':path': `/${style}` }).on('error', () => {})
        await served.logged(new RegExp(`^begins /${style}$`), closeTarget === 'stream' ? 1 : 2)
        if (closeTarget === 'stream') stream.close(cancelled)
        else session.destroy()
        const startedAt = adjustedNow()
        t.equal(await sendRequest(), 'beside 0', `${style}, ${closeTarget}`)
        if (style === 'events') t.ok(adjustedNow() - startedAt < limitMs, 'the slot was freed soon')
        session.destroy()
      }
    }
    otherSession.destroy()
  },
)

for (const slots of [1, 2]) {
  withServer(
    `abandoned request: with ${slots === 1 ? 'one slot' : 'two slots'}, connectionTimeout frees the slot without killing the kid`,
    { ...app, slots, connectionTimeout: 1_000 },
    async (t, served) => {
      const clients = Array.from({ length: slots }, () => served.client({ send: rawGet('/never') }))
      await served.logged(/^begins \/never$/, slots)
      for (const { socket } of clients) socket.resetAndDestroy()
      t.equal(await fetchBody(served), `beside ${slots}`, 'the abandoned requests have timed out')
      await served.until(() => served.counters.held === 0)
      await served.assertCounters(t, { done: slots + 1, cut: 0, lost: 0, kills: {} })
    },
  )
}
