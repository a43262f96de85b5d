/**
 * Routes every listening http.Server through preforkd's `http()`. Preloaded into third-party suites
 * with `node --import`.
 */

/*
 * A net.Server listens in place of each HTTP server and passes connections on, as a kid does. Its
 * events are forwarded, as if the HTTP server were listening itself.
 */

import { Server as HttpServer } from 'node:http'
import { createServer, Server } from 'node:net'
import { http } from '../../../../dist/http.js'

const { prototype } = Server
const { listen, close, address, getConnections, ref, unref } = prototype
const { get: isListening } = Object.getOwnPropertyDescriptor(prototype, 'listening')
/** The net.Server that listens for each HTTP server. */
const frontServers = new WeakMap()
/** Servers on which unref() was called, possibly before listen(). */
const unreffed = new WeakSet()

/** A fake kid that always has a free slot and never drains. */
const kid = {
  number: 1,
  generation: 1,
  log: { error() {}, warn() {}, info() {}, debug() {} },
  listener: { number: 0, name: 'suite', address: '127.0.0.1:0' },
  signal: new AbortController().signal,
  label() {},
  shutdown() {},
  recycle() {},
  waiting: () => false,
  onPressure: () => () => {},
  detach() {},
}

function createFrontServer(server) {
  const handler = http(server)
  const front = createServer((socket) => {
    socket.on('error', () => {})
    void handler(socket, kid)
  })
  // Ignore the `close` that preforkd installs in a kid, which would leave the front server
  // listening.
  Object.defineProperty(server, 'close', {
    configurable: true,
    get: () => prototype.close,
    set: () => {},
  })
  for (const event of ['listening', 'close', 'error', 'drop']) {
    front.on(event, (...eventArgs) => server.emit(event, ...eventArgs))
  }
  frontServers.set(server, front)
  return front
}

prototype.listen = function (...args) {
  if (!(this instanceof HttpServer)) return listen.apply(this, args)
  const front = frontServers.get(this) ?? createFrontServer(this)
  const last = args.at(-1)
  if (typeof last === 'function') this.once('listening', args.pop())
  front.listen(...args)
  if (unreffed.has(this)) front.unref()
  return this
}

prototype.close = function (callback) {
  const front = frontServers.get(this)
  // Let Node.js report ERR_SERVER_NOT_RUNNING.
  if (!front?.listening) return close.call(this, callback)
  if (typeof callback === 'function') this.once('close', callback)
  // http.Server's close() has done this since Node.js 19.
  this.closeIdleConnections()
  front.close()
  return this
}

prototype.address = function () {
  return address.call(frontServers.get(this) ?? this)
}

prototype.getConnections = function (callback) {
  getConnections.call(frontServers.get(this) ?? this, callback)
  return this
}

prototype.ref = function () {
  unreffed.delete(this)
  ref.call(frontServers.get(this) ?? this)
  return this
}

prototype.unref = function () {
  unreffed.add(this)
  unref.call(frontServers.get(this) ?? this)
  return this
}

Object.defineProperty(prototype, 'listening', {
  configurable: true,
  get() {
    return isListening.call(frontServers.get(this) ?? this)
  },
})
