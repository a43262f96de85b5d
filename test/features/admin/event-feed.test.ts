/** Which events the admin interface retains for clients that connect later. */

import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import t from 'tap'
import { EventFeed } from '../../../src/features/admin/report/event-feed.js'
import type { AdminRequest } from '../../../src/features/admin/route.js'
import type { Preforker } from '../../../src/parent/server/preforker.js'

t.test('EventFeed: routine kid starts and exits do not evict failures', async (t) => {
  const server = new EventEmitter()
  const feed = new EventFeed(server as unknown as Preforker, { refused: 0, dropped: 0 })
  /** The events that a new subscriber receives with ?after=0. */
  const retainedEvents = () => {
    const receivedEvents: { kind: string; kid?: number }[] = []
    const response = Object.assign(new EventEmitter(), {
      writeHead() {},
      write: (text: string) => {
        const [, data] = /^data: (.*)$/m.exec(text) ?? []
        if (data !== undefined) receivedEvents.push(JSON.parse(data))
      },
      writableLength: 0,
    })
    const request = { query: new URLSearchParams('after=0'), full: true } as AdminRequest
    feed.subscribe(request).stream(response as unknown as ServerResponse)
    response.emit('close')
    return receivedEvents
  }
  server.emit('lost', { kid: 1, lost: 1, idle: 0, unanswered: 0, label: '' })
  for (let kid = 1; kid <= 1_000; kid++) {
    server.emit('spawn', { kid, pid: kid })
    server.emit('idle', { kid })
    server.emit('gone', { kid, pid: kid, code: kid === 500 ? 1 : 0, signal: null })
  }
  t.equal(retainedEvents().length, 512)
  t.strictSame(
    retainedEvents()
      .slice(0, 2)
      .map(({ kind, kid }) => [kind, kid]),
    [
      ['lost', 1],
      ['gone', 500],
    ],
  )
  const newestEvents = retainedEvents().slice(-255)
  t.ok(
    newestEvents.every(({ kid = 0 }) => kid > 1_000 - 255 / 3 - 1),
    'the newest events are all retained',
  )

  for (let kid = 1; kid <= 600; kid++) server.emit('kill', { kid, reason: 'asked', detail: '' })
  t.equal(retainedEvents().length, 512)
  t.equal(retainedEvents()[0]?.kid, 89, 'if all events are of one kind, the oldest are evicted')
})
