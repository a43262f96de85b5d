/** Has every server that listens served as that of a program in a kid; preloaded into suites by `node --import`. */

/*
 * A program's `listen()` gets a listener that was opened here at the same moment, since no parent knows beforehand what a
 * test asks for. What cannot be opened is left to Node.js, which has the right error.
 */

import { Server } from 'node:net'
import { isMainThread } from 'node:worker_threads'
import { App } from '../../../.tap/src/features/programs/kid/serve.js'
import { binding } from '../../../.tap/src/system/binding.js'
import { accept, close } from '../../../.tap/src/system/descriptors.js'
import { Watch } from '../../../.tap/src/system/watch.js'

const backlog = 511

/** What listens, by the number of its place. */
const watches = new Map()
let count = 0

const claims = {
  ...{ areComplete: true, areOpened: false, patience: 0 },
  claim(asked) {
    const fd = open(asked)
    if (fd < 0) return 'alone'
    const place = { number: count++, ...nameOf(fd, asked) }
    const watch = new Watch(fd, () => takeAll(fd, place))
    watches.set(place.number, watch)
    watch.start()
    return [place]
  },
  release(places) {
    for (const { number } of places) {
      const watch = watches.get(number)
      watches.delete(number)
      watch.close()
      close(watch.fd)
    }
  },
}

function open({ path, host, port, options }) {
  // A path may have to be removed at the end, and a name to be looked up.
  if (path !== undefined || options?.ipv6Only) return -1
  const address = host === 'localhost' ? '127.0.0.1' : (host ?? '::')
  const fd = binding.socket(address.includes(':') ? 6 : 4)
  if (fd < 0) return fd
  binding.setOption(fd, 'SO_REUSEADDR', 1)
  if (binding.bindTcp(fd, address, port) >= 0 && binding.listen(fd, backlog) >= 0) return fd
  close(fd)
  return -1
}

function nameOf(fd) {
  const { host, port } = binding.getSocketName(fd)
  return { host, port }
}

function takeAll(listener, place) {
  for (;;) {
    const fd = accept(listener)
    if (fd < 0) return
    const held = serving.serve(fd, kidFor(place))
    held.start({ complete() {}, clientGone() {}, closed() {} })
  }
}

/** A kid that has room for everybody and is never told to leave. */
const kidFor = ({ number }) => ({
  number: 1,
  index: 0,
  generation: 1,
  log: { error() {}, warn() {}, info() {}, debug() {} },
  listener: { number, name: 'suite', address: '127.0.0.1:0' },
  signal: new AbortController().signal,
  gone: new AbortController().signal,
  recycle() {},
  detach() {},
})

const unreffed = new WeakSet()

/** In a kid something else keeps the process alive. Here it is the listener, as in Node.js. */
function referTo(method) {
  const own = Server.prototype[method]
  Server.prototype[method] = function () {
    if (method === 'ref') unreffed.delete(this)
    else unreffed.add(this)
    refer(this, method)
    return own.call(this)
  }
}

function refer(server, method) {
  const address = server.address()
  for (const watch of watches.values()) {
    if (nameOf(watch.fd).port === address?.port) watch[method]()
  }
}

/** Many tests do that before they listen. */
function referOnListen() {
  const { listen } = Server.prototype
  Server.prototype.listen = function (...args) {
    listen.apply(this, args)
    if (unreffed.has(this)) refer(this, 'unref')
    return this
  }
}

const own = {
  // What a test exports is not for clients.
  load: () => Promise.reject(new Error('no module')),
  behindFeatures: async (handler) => handler,
  handle: kidFor({ number: 0 }),
  inheritance: {
    settings: {
      ...{ logLevel: 'error', tcpKeepAlive: undefined, waitReady: 'off', maxKids: 1 },
      ...{ connectionTimeout: Number.POSITIVE_INFINITY, stopTimeout: 30_000 },
      waitForWork: 'off',
    },
  },
}
const role = { id: 1, isPrimary: false }

// A thread has no kid. Nor has a process that a test has started itself and speaks with, as those of a cluster.
const app = isMainThread && process.send === undefined ? new App(own, claims, role) : undefined
let serving
if (app !== undefined) {
  referTo('ref')
  referTo('unref')
  referOnListen()
  serving = await app.listens()
}
