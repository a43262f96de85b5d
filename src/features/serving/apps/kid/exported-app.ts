/** Recognizes the servers that serve the entry file's export. */

import type { Server } from 'node:net'

/** Returns a test for such a server. It fails for one that wraps the export in another function. */
export function recognizeServersOf(exported: unknown): (server: Server) => boolean {
  const app = exported as Record<string, unknown>
  // Fastify has its `server`, and Polka its `handler`.
  const parts = new WeakSet<object>([app, app.server, app.handler].map(Object))
  const { callback } = app
  // Koa's `listen()` gets a new request listener from each call of `callback()`.
  if (typeof callback === 'function') {
    function value(this: unknown, ...args: unknown[]): unknown {
      const listener = Reflect.apply(callback as () => unknown, this, args)
      parts.add(Object(listener))
      return listener
    }
    Reflect.defineProperty(app, 'callback', { value, writable: true, configurable: true })
  }
  return (server) =>
    [server, ...server.listeners('request'), ...server.listeners('connection')].some((each) =>
      parts.has(each),
    )
}
