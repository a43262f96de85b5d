/** Which events the admin interface retains, and which of them each subscriber receives. */

import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import { test } from 'tap'
import { EventFeed } from '../../../../src/features/admin/report/event-feed.js'
import type { AdminRequest } from '../../../../src/features/admin/route.js'
import type { ServerView } from '../../../../src/parent/server/server-view.js'
import { epoch } from '../../../support/harness/fake-clock.js'
import { adminRequest, createCollector } from './scripted-collector.js'

function subscribe(feed: EventFeed, query = '', changes: Partial<AdminRequest> = {}) {
  const events: { id: number; kind: string; kid?: number }[] = []
  const response = Object.assign(new EventEmitter(), {
    comments: 0,
    state: 'open',
    writableLength: 0,
    writeHead() {},
    write(text: string) {
      const [, data] = /^data: (.*)$/m.exec(text) ?? []
      if (data === undefined) response.comments++
      else events.push(JSON.parse(data))
    },
    end: () => Object.assign(response, { state: 'ended' }),
    destroy: () => Object.assign(response, { state: 'destroyed' }),
  })
  feed
    .subscribe(adminRequest(`/events?${query}`, changes))
    .stream(response as unknown as ServerResponse)
  return { events, response, kinds: () => events.map(({ kind }) => kind) }
}

test('EventFeed: routine kid starts and exits do not evict failures', async (t) => {
  const server = new EventEmitter()
  const feed = new EventFeed(server as unknown as ServerView, { refused: 0, dropped: 0 })
  /** The events that a new subscriber receives with ?after=0. */
  const retainedEvents = () => {
    const { events, response } = subscribe(feed, 'after=0')
    response.emit('close')
    return events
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

test('EventFeed: a subscriber gets the kinds, kids and history that it asks for', async (t) => {
  const { server, collector } = createCollector(t)
  const { eventFeed } = collector
  server.emit('ready')
  const [all, orders, ofKid] = ['', 'kind=order,idle', 'kid=2'].map((query) =>
    subscribe(eventFeed, query),
  )
  server.emit('spawn', { kid: 1 })
  server.emit('order', { kid: 1 })
  server.emit('idle', { kid: 2 })
  const later = subscribe(eventFeed, 'after=0', { lastEventId: `${all?.events[0]?.id}` })
  t.strictSame(
    [all, orders, ofKid, later].map((each) => `${each?.kinds()}`),
    ['spawn,idle', 'order,idle', 'idle', 'idle'],
  )
  t.strictSame([server.listenerCount('order'), server.listenerCount('done')], [1, 0])
  orders?.response.emit('close')
  t.equal(server.listenerCount('order'), 0, 'nobody pays for events that nobody wants')
  t.throws(() => subscribe(eventFeed, 'kind=idle&kind=x'), /unknown event kind x/)
})

test('EventFeed: an untrusted subscriber gets no details except the reason for a kill', async (t) => {
  const { server, collector } = createCollector(t)
  const trusted = subscribe(collector.eventFeed)
  const { events } = subscribe(collector.eventFeed, '', { isTrusted: false })
  server.emit('kill', { kid: 1, pid: 5, reason: 'hangs', detail: 'a', label: 'b', stack: ['c'] })
  server.emit('reloadFailed', { reason: 'secret' })
  t.has(trusted.events, [{ pid: 5, detail: 'a' }, { reason: 'secret' }])
  t.strictSame(
    events.map(({ id: _, ...event }) => event),
    [
      { kind: 'kill', at: epoch + 1_000, kid: 1, reason: 'hangs' },
      { kind: 'reloadFailed', at: epoch + 1_000 },
    ],
  )
})

test('EventFeed: an unknown field is hidden from an untrusted subscriber', async (t) => {
  const { server, collector } = createCollector(t)
  const { events } = subscribe(collector.eventFeed, '', { isTrusted: false })
  server.emit('gone', { kid: 1, code: null, signal: 'SIGKILL', unknown: 'secret' })
  server.emit('ready', { unknown: 'secret' })
  t.strictSame(
    events.map(({ id: _, ...event }) => event),
    [
      { kind: 'gone', at: epoch + 1_000, kid: 1, code: null, signal: 'SIGKILL' },
      { kind: 'ready', at: epoch + 1_000 },
    ],
  )
})

test('EventFeed: sends heartbeats, drops slow subscribers, and flushes the shed count on close', async (t) => {
  const { clock, server, collector } = createCollector(t)
  const { eventFeed } = collector
  const [staying, leaving, slow] = [
    subscribe(eventFeed),
    subscribe(eventFeed),
    subscribe(eventFeed),
  ]
  leaving.response.emit('close')
  clock.advance(15_000)
  t.strictSame([staying.response.comments, leaving.response.comments], [2, 1])

  staying.response.writableLength = 1_048_576
  slow.response.writableLength = 1_048_577
  server.emit('ready')
  t.strictSame([slow.response.state, collector.adminClientCounts.dropped], ['destroyed', 1])
  slow.response.emit('close')

  for (const count of [2, 3]) server.emit('shed', { listener: 1, count })
  eventFeed.close()
  t.has(staying.events, [{ kind: 'ready' }, { kind: 'shed', listener: 1, count: 5 }])
  t.strictSame([staying.response.state, leaving.events], ['ended', []])
})
