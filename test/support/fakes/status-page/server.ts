/**
 * Serves the status page with fake reports, so that 400 kids need no 400 processes. To run it by
 * hand: `npx tsx test/support/fakes/status-page/main.ts`.
 */

import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { readPage } from '../../../../src/features/admin/page.js'
import { type FakeEvent, FakeServer, type FakeServerSpec } from './reports.js'

export interface FakeAdminServer {
  readonly url: string
  /** Switches to another fake server. */
  show(spec: FakeServerSpec): void
  /** Sends an event to all open pages. */
  sendEvent(event: FakeEvent): void
  close(): Promise<void>
}

/** Listens on a free port, or on the Unix socket `path` for `preforkd top --control PATH`. */
export async function servePage(spec: FakeServerSpec, path?: string): Promise<FakeAdminServer> {
  let fakeServer = new FakeServer(spec)
  const subscribers = new Set<ServerResponse>()
  const writeEvent = (to: ServerResponse, event: FakeEvent) =>
    to.write(`id: ${event.id}\nevent: ${event.kind}\ndata: ${JSON.stringify(event)}\n\n`)
  const server = createServer(({ url = '/' }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://localhost')
    const after = Number(searchParams.get('after') ?? 0)
    const now = Date.now()
    const sendJson = (body: object) =>
      response.writeHead(200, { 'Content-Type': 'application/json' }).end(JSON.stringify(body))
    if (pathname === '/') {
      const { contentType = '', headers, body } = readPage()
      response.writeHead(200, { 'Content-Type': contentType, ...headers }).end(body)
    } else if (pathname === '/status') sendJson(fakeServer.status(now))
    else if (pathname === '/samples') {
      sendJson(
        fakeServer.samples(now, after, searchParams.get('per') === 'minute' ? 60_000 : 1_000),
      )
    } else if (pathname === '/connections') sendJson(fakeServer.connections(now))
    else if (pathname === '/events') {
      response.writeHead(200, { 'Content-Type': 'text/event-stream' })
      response.write(':\n\n')
      for (const event of fakeServer.events(now)) if (event.id > after) writeEvent(response, event)
      subscribers.add(response)
      response.once('close', () => subscribers.delete(response))
    } else response.writeHead(404).end()
  })
  await new Promise<void>((resolve) =>
    path === undefined ? server.listen(0, '127.0.0.1', resolve) : server.listen(path, resolve),
  )
  return {
    url: path ?? `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    show: (spec) => {
      fakeServer = new FakeServer(spec)
    },
    sendEvent: (event) => {
      for (const subscriber of subscribers) writeEvent(subscriber, event)
    },
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}
