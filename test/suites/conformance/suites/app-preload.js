/**
 * Routes every listening server through the code that serves programs in a kid. Preloaded into
 * third-party suites with `node --import`.
 */

/*
 * Listeners are opened here on each `listen()` call, because no parent could know in advance what a
 * test needs. Addresses that cannot be opened are left to Node.js, which reports the right error.
 */

import { Server } from 'node:net'
import { isMainThread } from 'node:worker_threads'
import { AppRuntime } from '../../../../.tap/src/features/serving/apps/kid/serve.js'
import { binding } from '../../../../.tap/src/system/binding.js'
import { accept, close } from '../../../../.tap/src/system/descriptors.js'
import { FdWatcher } from '../../../../.tap/src/system/watch.js'

const backlog = 511

/** The watcher of each listener, by listener number. */
const watches = new Map()
let count = 0

const claims = {
  hasClaimedAll: true,
  opensListenersOnRequest: true,
  nextListenTimeoutMs: 0,
  claimListeners(request) {
    const fd = openListener(request)
    if (fd < 0) return 'alone'
    const place = { number: count++, ...socketName(fd, request) }
    const watch = new FdWatcher(fd, () => acceptAll(fd, place))
    watches.set(place.number, watch)
    watch.start()
    return [place]
  },
  releaseListeners(places) {
    for (const { number } of places) {
      const watch = watches.get(number)
      watches.delete(number)
      watch.close()
      close(watch.fd)
    }
  },
}

function openListener({ path, fd: givenFd, host, port, options }) {
  // Leave these to Node.js: a socket path may need unlinking, and a descriptor is already open.
  if (path !== undefined || givenFd !== undefined || options?.ipv6Only) return -1
  const address = host || '::'
  const fd = binding.socket(address.includes(':') ? 6 : 4)
  if (fd < 0) return fd
  binding.setOption(fd, 'SO_REUSEADDR', 1)
  if (binding.bindTcp(fd, address, port) >= 0 && binding.listen(fd, backlog) >= 0) return fd
  close(fd)
  return -1
}

function socketName(fd) {
  const { host, port } = binding.getSocketName(fd)
  return { host, port }
}

function acceptAll(listener, place) {
  for (;;) {
    const fd = accept(listener)
    if (fd < 0) return
    const held = serving.serve(fd, fakeKid(place))
    held.start({ complete() {}, clientGone() {}, closed() {} })
  }
}

/** A fake kid that always has a free slot and never drains. */
const fakeKid = ({ number }) => ({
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

/**
 * Forwards ref() or unref() to the listener. In a real kid other handles keep the process alive,
 * but here the listener does, as in plain Node.js.
 */
function patchRefMethod(method) {
  const own = Server.prototype[method]
  Server.prototype[method] = function () {
    if (method === 'ref') unreffed.delete(this)
    else unreffed.add(this)
    applyRefMethod(this, method)
    return own.call(this)
  }
}

function applyRefMethod(server, method) {
  const address = server.address()
  for (const watch of watches.values()) {
    if (socketName(watch.fd).port === address?.port) watch[method]()
  }
}

/** Applies an earlier unref() on listen(), because many tests call it first. */
function patchListen() {
  const { listen } = Server.prototype
  Server.prototype.listen = function (...args) {
    listen.apply(this, args)
    if (unreffed.has(this)) applyRefMethod(this, 'unref')
    return this
  }
}

const own = {
  // A test file's exports must not be served as a handler.
  importModule: () => Promise.reject(new Error('no module')),
  wrapWithFeatures: async (handler) => handler,
  handle: fakeKid({ number: 0 }),
  handleDependencies: { signal: new AbortController().signal },
  notifications: { send() {} },
  drain: { hasStarted: false, shutdownSignal: { onFirstListener() {} } },
  startupInfo: {
    settings: {
      logLevel: 'error',
      hasClients: true,
      tcpKeepAlive: undefined,
      waitReady: 'off',
      maxKids: 1,
      connectionTimeout: Number.POSITIVE_INFINITY,
      stopTimeout: 30_000,
      policies: { overriddenTimeouts: [] },
      waitForWork: 'off',
    },
  },
}
const role = { id: 1, isPrimary: false }

// Worker threads are not served by a kid, and neither are processes that a test forks with an IPC
// channel, such as cluster workers.
const app =
  isMainThread && process.send === undefined ? new AppRuntime(own, claims, role) : undefined
let serving
if (app !== undefined) {
  patchRefMethod('ref')
  patchRefMethod('unref')
  patchListen()
  // Not awaited, because the test listens only after this module has been evaluated.
  void app.waitUntilListening().then((service) => {
    serving = service
  })
}
