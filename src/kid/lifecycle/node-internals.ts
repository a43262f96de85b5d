/** Everything in Node.js that preforkd patches, and everything undocumented that it relies on. */

/*
 * Most of these would fail silently in a new release, so a kid probes them on one that we have not
 * tested. Add a row with every new patch or private field.
 * test/integration/process/listed-patches.long.test.ts looks here for the owner and the name of
 * each property in which a kid differs from plain node.
 */

import { EventEmitter } from 'node:events'
import { loadBuiltinModule } from '../../common/builtins.js'
import { readClosureVariable } from '../../system/processes/closure-variable.js'

/** The releases on which `npm run suite -- nodes` has passed. Minor releases get backports. */
const testedNodeVersions = ['20.20', '22.24', '24.24', '26.15']

interface NodeInternal {
  readonly name: string
  /** `patch`: we replace or wrap it. `private`: we rely on it, and Node.js does not document it. */
  readonly kind: 'patch' | 'private'
  /** What preforkd needs it for, and so what breaks if Node.js changes it. */
  readonly purpose: string
  /**
   * Whether it still behaves as expected. A probe is synchronous, runs before our patches, and
   * opens no port. Omitted for patches of documented functions, and where only real traffic would
   * reveal a change.
   */
  readonly probe?: () => boolean
}

// biome-ignore format: one row a line
export const nodeInternals: readonly NodeInternal[] = [
  // The process
  { kind: 'private', name: 'Module._load(), process.mainModule', purpose: 'loading a CommonJS entry with its require hooks', probe: () => hasFunction(loadBuiltinModule('module'), '_load') },
  { kind: 'private', name: 'module._compile()', purpose: "keeping the user's module hooks from compiling our bundles" },
  { kind: 'patch', name: 'process.execArgv, process.argv, process.execPath, process.title', purpose: 'hiding our own flags from the app and its child processes, and naming a kid in ps' },
  { kind: 'patch', name: 'symbols named preforkd.* on process, servers, sockets and responses', purpose: "state that the app's copy of preforkd must find too" },
  { kind: 'patch', name: 'the getters of process.stdout and process.stderr', purpose: 'blocking writes, so that no output is lost at exit', probe: hasStdioGetters },
  { kind: 'patch', name: 'process.stdout._final(), with kidOutput inherit', purpose: 'keeping end() from shutting down a socket that all kids share' },
  { kind: 'private', name: 'the name of the end listener that readable.pipe() adds', purpose: 'recognizing end: false in an SCGI handler', probe: namesPipeListener },
  { kind: 'patch', name: 'process.setuid(), seteuid(), setgid(), setegid()', purpose: 'keeping the signal that kills a kid when its parent dies' },
  { kind: 'patch', name: 'spawn() of each ChildProcess, with killChildren', purpose: 'recording a detached child before its kid can exit', probe: () => hasFunction(loadBuiltinModule('child_process').ChildProcess.prototype, 'spawn') },
  { kind: 'patch', name: 'process.send, process.connected, process.disconnect()', purpose: 'messages between kids, and waitReady' },
  { kind: 'patch', name: 'the prototype of process.env', purpose: 'FORCE_COLOR on a terminal and the variable of --watch, which child processes must not inherit' },
  { kind: 'patch', name: 'Error.prepareStackTrace and Error.stackTraceLimit, during one call', purpose: "telling the module loader's messages from the app's, for --watch" },
  { kind: 'private', name: 'WATCH_REPORT_DEPENDENCIES, which makes the module loader call process.send', purpose: 'finding the files for --watch' },
  { kind: 'private', name: 'that async hooks do not see a then() whose species is not a promise', purpose: "starting a client outside every library's context" },
  { kind: 'private', name: 'that libuv runs the check handle that was started last first, and so before the immediates', purpose: "running a handler's immediates before its first data" },
  { kind: 'private', name: '_idlePrev of an immediate', purpose: 'speed: accepting without another iteration of the event loop if no immediate is pending' },
  { kind: 'private', name: "process.domain, and cls-hooked's process.namespaces with their active, _set, enter() and exit()", purpose: "keeping one client's context away from another" },
  { kind: 'private', name: 'process._debugEnd()', purpose: 'closing the inspector after a profile or a heap snapshot', probe: () => !process.features.inspector || hasFunction(process, '_debugEnd') },
  { kind: 'private', name: 'the handler of SIGUSR1, and the text "Debugger listening on"', purpose: 'profiles and heap snapshots of kids' },
  { kind: 'private', name: "the symbols of V8's RequestInterrupt and StackTrace", purpose: 'stack traces of blocked kids' },
  { kind: 'private', name: 'the V8 flags --expose-gc and --semi-space-growth-factor at run time', purpose: 'keeping the heap of the parent small' },
  { kind: 'private', name: "the symbols of V8's near-heap-limit callback", purpose: 'draining a kid that runs out of heap' },
  { kind: 'private', name: 'process.moduleLoadList, and heapSnapshotNearHeapLimitCallbackAdded in the scope of node:v8', purpose: 'leaving the heap snapshot of a preloaded module alone', probe: () => Array.isArray(Reflect.get(process, 'moduleLoadList')) && hasClosureVariable(loadBuiltinModule('v8').setHeapSnapshotNearHeapLimit, 'heapSnapshotNearHeapLimitCallbackAdded', (value) => typeof value === 'boolean') },

  // node:net and node:dgram
  { kind: 'patch', name: 'listen(), close(), address(), getConnections(), listening and asyncDispose of net.Server, and its listeners for listening', purpose: 'serving the listeners of the parent' },
  { kind: 'private', name: 'the options of net.createServer() as properties of the server', purpose: 'applying them to accepted connections', probe: keepsServerOptions },
  { kind: 'private', name: 'the list of options of net.createServer()', purpose: 'applying every option to accepted connections', probe: hasNoNewServerOption },
  { kind: 'private', name: 'pauseOnCreate and emitClose of net.Socket', purpose: 'pauseOnConnect, and the close event of connections', probe: readsSocketOptions },
  { kind: 'private', name: 'socket.server, and socket._read() from outside', purpose: 'sockets like those of a net.Server, and lingering close', probe: () => hasFunction(loadBuiltinModule('net').Socket.prototype, '_read') },
  { kind: 'private', name: "bytesWritten, writeQueueSize and _parent of socket._handle", purpose: 'noticing that a large write to a Unix socket still moves' },
  { kind: 'patch', name: 'emit() of net.Socket, while no kid serves a port of the app', purpose: "refusing an app's calls to itself" },
  { kind: 'private', name: "fd, reading, readStart() and readStop() of a socket's handle", purpose: "reading no further than a PROXY header, not reading while an app listens anew, and finding an app's calls to itself" },
  { kind: 'private', name: 'the symbol kIsUsedAsStdio of a socket', purpose: "leaving a child process's socket alone", probe: () => String(Reflect.get(loadBuiltinModule('child_process').ChildProcess.prototype, 'spawn')).includes('kIsUsedAsStdio') },
  { kind: 'patch', name: 'destroy(), destroySoon(), emit(), end(), push() and resetAndDestroy() of an accepted socket', purpose: 'freeing its slot, lingering close, errors without a listener, and its async context after a wait' },
  { kind: 'patch', name: "_final() of a handler's socket, and write() once it has closed", purpose: 'resetOnFailure, and warning of a lost response' },
  { kind: 'patch', name: '_writev() of an accepted socket', purpose: 'speed: joining the writes of a response' },
  { kind: 'patch', name: 'the stack of an ECONNRESET error on an accepted socket', purpose: "speed: not formatting Node's own frames" },
  { kind: 'patch', name: 'the addresses, bytesRead and TLS properties of an accepted socket', purpose: 'the PROXY protocol and sticky sessions' },
  { kind: 'patch', name: '_getpeername() and _getsockname() of net.Socket', purpose: "a proxied client's address on a TLSSocket that the app creates", probe: () => ['_getpeername', '_getsockname'].every((name) => hasFunction(loadBuiltinModule('net').Socket.prototype, name)) },
  { kind: 'patch', name: 'connect() of net.Socket; _write() and _writev() of outbound sockets', purpose: 'waiting for pending work, and noticing a probe of our own port' },
  { kind: 'patch', name: 'bind() and bindSync() of dgram.Socket', purpose: 'binding without a cluster primary' },
  { kind: 'private', name: 'reuseAddr and bindState in the state of a dgram.Socket', purpose: 'binding a fixed UDP port in every kid, and completing the bind() of a preloaded module', probe: hasUdpState },

  // node:cluster
  { kind: 'patch', name: 'cluster.isPrimary, which node:net reads, and isMaster, isWorker, worker and workers', purpose: 'messages between the kids of an app that does not fork', probe: () => Object.getOwnPropertyDescriptor(loadBuiltinModule('cluster'), 'isPrimary')?.writable === true },
  { kind: 'patch', name: 'cluster._getServer()', purpose: 'completing a listen() or bind() that a preloaded module has begun' },
  { kind: 'private', name: '_listen2() of net.Server', purpose: 'completing the listen() of a preloaded module', probe: () => hasFunction(loadBuiltinModule('net').Server.prototype, '_listen2') },
  { kind: 'patch', name: 'cluster.fork(), and cluster.settings while it runs', purpose: 'making each worker of an app a kid', probe: () => Object.getOwnPropertyDescriptor(loadBuiltinModule('cluster'), 'settings')?.writable === true },
  { kind: 'patch', name: 'process.disconnect() of a worker, and send() and kill() of its child process', purpose: "closing a worker's servers, telling a stop from a crash, and freeing the slot of a socket that was sent" },
  { kind: 'private', name: 'the event internalMessage for messages whose cmd begins with NODE_', purpose: 'messages between a primary and its workers that the app does not see' },
  { kind: 'private', name: "node:cluster's listener for NODE_DEBUG_ENABLED", purpose: 'profiling a primary without opening the inspectors of its workers', probe: () => String(Reflect.get(loadBuiltinModule('cluster'), 'setupPrimary') ?? 'NODE_DEBUG_ENABLED').includes('NODE_DEBUG_ENABLED') },
  { kind: 'private', name: 'worker.state', purpose: 'the event listening, and telling disconnect() from destroy()', probe: () => Reflect.get(new (loadBuiltinModule('cluster').Worker)(), 'state') === 'none' },
  { kind: 'patch', name: 'unlink() and rm() of node:fs in all their forms', purpose: 'keeping a socket file that all kids share, and that the app removes' },

  // node:http
  { kind: 'patch', name: 'writeHead() and _last of a response that is to close its connection', purpose: 'keeping the connection for a request body that the app still reads' },
  { kind: 'patch', name: 'emit(), close(), closeIdleConnections() and shouldUpgradeCallback() of an HTTP server, and its listeners for request', purpose: 'slots, draining, metrics and the access log' },
  { kind: 'patch', name: 'writeHead(), write() and end() of single responses, and respond() of HTTP/2 streams', purpose: 'sticky sessions, abandoned requests and declined upgrades' },
  { kind: 'private', name: 'a timeout event that is handled keeps its HTTP connection', purpose: 'keep-alive connections of proxies', probe: keepsSocketAtTimeout },
  { kind: 'patch', name: 'the call of socket.setTimeout() after a response', purpose: "keeping the app's timeout listeners from closing a proxy's idle connection" },
  { kind: 'private', name: 'response._keepAliveTimeout', purpose: 'the Keep-Alive header for proxies', probe: () => writeHead({ _keepAliveTimeout: 7_000 })._header.includes('timeout=7') },
  { kind: 'private', name: 'response._header', purpose: 'recognizing server-sent events while a kid drains, and relaying a response unchanged', probe: () => writeHead({})._header.startsWith('HTTP/1.1 200') },
  { kind: 'private', name: 'response._contentLength, response._hasBody', purpose: 'noticing a body that is shorter than its Content-Length', probe: () => hasAllProperties(writeHead({}, { 'Content-Length': 7 }), { _contentLength: 7, _hasBody: true }) },
  { kind: 'private', name: 'response.shouldKeepAlive', purpose: 'Connection: close while a kid drains', probe: () => writeHead({ shouldKeepAlive: false })._header.includes('Connection: close') },
  { kind: 'patch', name: 'push() of single requests and HTTP/2 streams', purpose: 'relaying or counting a body without consuming it, and its async context after a wait' },
  { kind: 'private', name: 'only END_STREAM calls push(null) on an open HTTP/2 stream', purpose: 'relaying a reset as a reset' },
  { kind: 'private', name: 'headRequest and timeout of an HTTP/2 stream', purpose: "noticing a canceled HEAD request, and the app's own timeout" },
  { kind: 'private', name: 'response.chunkedEncoding after writeHead(), and response._headerSent', purpose: 'telling a cut response from a whole one when it is relayed to an HTTP/1.0 client' },
  { kind: 'private', name: 'the event socket of a pipelined response', purpose: 'relaying pipelined requests of a session', probe: emitsSocketEvent },
  { kind: 'private', name: 'response._last', purpose: 'knowing the last response of a connection', probe: () => writeHead({ shouldKeepAlive: false })._last && !writeHead({})._last },
  { kind: 'patch', name: 'process.emit, once a request listener has returned a promise', purpose: 'answering an unhandled rejection with 500' },
  { kind: 'patch', name: 'the header methods of a response after our 500, and those of an HTTP/2 stream that we have ended', purpose: "discarding the app's late answer" },
  { kind: 'private', name: 'the text <pending> of an inspected promise', purpose: 'waiting for an abandoned request without handling its rejection', probe: () => loadBuiltinModule('util').inspect(new Promise(noop)).includes('<pending>') },
  { kind: 'private', name: 'the property listener of a wrapped listener, and emitter._events', purpose: 'wrapping the listeners of a server', probe: unwrapsListeners },
  { kind: 'private', name: 'the parser reads the body of an upgrade from Node.js 26 on; server.shouldUpgradeCallback', purpose: 'declining an upgrade to h2c' },

  // node:tls
  { kind: 'private', name: 'TLSSocket._parent', purpose: 'slots, draining and metrics for HTTPS', probe: hasTlsParent },
  { kind: 'patch', name: 'the prototype of an accepted TLSSocket', purpose: 'ending TLS connections like plain ones', probe: inheritsSocketMethods },
  { kind: 'private', name: 'requestCert, rejectUnauthorized and ca as properties of tls.Server', purpose: 'separate session tickets for different client rules', probe: keepsTlsOptions },

  // Pending work
  { kind: 'private', name: '_connections of net.Server', purpose: 'keeping a surplus kid that has clients on a port of its own' },
  { kind: 'private', name: 'timerListMap in the scope of the Timeout class', purpose: 'listing timers while a kid drains', probe: hasTimerListMap },
  { kind: 'private', name: 'process._getActiveHandles(), and hasRef() of the handle of a worker thread', purpose: "ignoring unref'd handles while a kid drains", probe: () => hasFunction(process, '_getActiveHandles') },
  { kind: 'private', name: 'the repeating libuv timer of a busy DNS resolver', purpose: 'waiting for DNS queries while a kid drains' },
  { kind: 'private', name: '_idlePrev, _idleStart, _idleTimeout, _repeat, _timerArgs and _onTimeout of timers', purpose: 'waiting for timers while a kid drains', probe: hasTimerLists },
  { kind: 'private', name: 'the session of an HTTP/2 socket, and the streams in its state', purpose: 'waiting for HTTP/2 requests while a kid drains' },
  { kind: 'private', name: 'the names in process.getActiveResourcesInfo()', purpose: 'noticing timers and pending connects', probe: reportsFileRequestNames },
]

/**
 * One warning for each internal that has changed. None on a tested release, which is not probed.
 */
export function warningsAboutInternals(version = process.versions.node): string[] {
  if (isTestedNodeVersion(version)) return []
  return nodeInternals
    .filter(hasProbeFailed)
    .map(
      ({ name, purpose }) =>
        `untested Node.js: ${version} has changed ${name}, which preforkd needs for ${purpose}; update preforkd, or use Node.js ${testedNodeVersions.join(', ')}`,
    )
}

export function isTestedNodeVersion(version: string): boolean {
  return testedNodeVersions.some((release) => version.startsWith(`${release}.`))
}

function hasProbeFailed({ probe }: NodeInternal): boolean {
  try {
    return probe?.() === false
  } catch (error) {
    // The permission model may forbid a probe.
    return (error as NodeJS.ErrnoException).code !== 'ERR_ACCESS_DENIED'
  }
}

const noop = () => {}

function hasFunction(owner: object, name: string): boolean {
  return typeof Reflect.get(owner, name) === 'function'
}

function hasAllProperties(owner: object, expected: object): boolean {
  return Object.entries(expected).every(([name, value]) => Reflect.get(owner, name) === value)
}

function namesPipeListener(): boolean {
  const { PassThrough } = loadBuiltinModule('stream')
  const source = new PassThrough()
  source.pipe(new PassThrough(), { end: false })
  return source.listeners('end').at(-1)?.name === 'unpipe'
}

function hasStdioGetters(): boolean {
  return ['stdout', 'stderr'].every((name) => {
    const { get, configurable } = Object.getOwnPropertyDescriptor(process, name) ?? {}
    return get !== undefined && configurable === true
  })
}

const serverOptions = {
  allowHalfOpen: true,
  pauseOnConnect: true,
  noDelay: true,
  keepAlive: true,
  highWaterMark: 1_234,
}

function keepsServerOptions(): boolean {
  const server = new (loadBuiltinModule('net').Server)({
    ...serverOptions,
    keepAliveInitialDelay: 7_000,
  })
  return hasAllProperties(server, { ...serverOptions, keepAliveInitialDelay: 7 })
}

/** Only the source of the constructor shows an option that we do not know. */
function hasNoNewServerOption(): boolean {
  const knownOptions = [...Object.keys(serverOptions), 'keepAliveInitialDelay', 'blockList']
  const usedOptions = [...`${loadBuiltinModule('net').Server}`.matchAll(/\boptions\??\.(\w+)/g)]
  return usedOptions.every(([, name]) => knownOptions.includes(`${name}`))
}

function readsSocketOptions(): boolean {
  const source = `${loadBuiltinModule('net').Socket}`
  return source.includes('.pauseOnCreate') && /emitClose( =|:) false/.test(source)
}

function hasUdpState(): boolean {
  const socket = loadBuiltinModule('dgram').createSocket({ type: 'udp4', reuseAddr: true })
  const symbols = Object.getOwnPropertySymbols(socket)
  const key = symbols.find(({ description }) => description === 'state symbol')
  const state = key && Reflect.get(socket, key)
  const hasState = state?.reuseAddr === true && state.bindState === 0
  socket.close()
  return hasState
}

function keepsSocketAtTimeout(): boolean {
  const socket = new (loadBuiltinModule('net').Socket)()
  const server = new (loadBuiltinModule('http').Server)().on('timeout', noop)
  server.emit('connection', socket)
  const isKept = socket.emit('timeout') && !socket.destroyed
  socket.destroy()
  return isKept
}

function emitsSocketEvent(): boolean {
  const { IncomingMessage, ServerResponse } = loadBuiltinModule('http')
  const socket = new (loadBuiltinModule('net').Socket)()
  const response = new ServerResponse(new IncomingMessage(socket))
  let hasEmitted = false
  response.on('socket', () => {
    hasEmitted = true
  })
  response.assignSocket(socket)
  socket.destroy()
  return hasEmitted
}

/** Creates a response with these fields, and makes it build its header. */
function writeHead(
  fields: object,
  headers: Record<string, string | number> = {},
): { _header: string; _last: boolean } {
  const { IncomingMessage, ServerResponse } = loadBuiltinModule('http')
  const request = new IncomingMessage(new (loadBuiltinModule('net').Socket)())
  Object.assign(request, { httpVersionMajor: 1, httpVersionMinor: 1 })
  return Object.assign(new ServerResponse(request), fields).writeHead(200, headers) as never
}

function unwrapsListeners(): boolean {
  const wrapper = Object.assign(() => {}, { listener: noop })
  const emitter = new EventEmitter().on('event', noop)
  const table = Reflect.get(emitter, '_events')
  if (typeof table.event !== 'function') return false
  table.event = wrapper
  return emitter.rawListeners('event')[0] === wrapper && emitter.listeners('event')[0] === noop
}

function hasTlsParent(): boolean {
  const { createSecureContext, TLSSocket } = loadBuiltinModule('tls')
  const socket = new (loadBuiltinModule('net').Socket)()
  // Without `ca`, Node.js would load its root certificates.
  const secureContext = createSecureContext({ ca: [] })
  const tlsSocket = new TLSSocket(socket, { isServer: true, secureContext })
  const hasParent = Reflect.get(tlsSocket, '_parent') === socket
  tlsSocket.on('error', noop).destroy()
  return hasParent
}

/** Our methods call those of `net.Socket`, and would skip an override in `TLSSocket`. */
function inheritsSocketMethods(): boolean {
  const { prototype } = loadBuiltinModule('tls').TLSSocket
  const methods = ['destroy', 'destroySoon', 'emit', 'end', 'push', 'resetAndDestroy']
  return [...methods, 'setTimeout', '_writev'].every((name) => !Object.hasOwn(prototype, name))
}

function keepsTlsOptions(): boolean {
  const options = { requestCert: true, rejectUnauthorized: false, ca: [] }
  return hasAllProperties(new (loadBuiltinModule('tls').Server)(options), options)
}

function hasTimerLists(): boolean {
  const { setTimeout, clearTimeout } = loadBuiltinModule('timers')
  // No other timer has this delay, so it is alone in its list.
  const delayMs = 987_654_321
  const timer = setTimeout((_: string) => {}, delayMs, 'argument')
  const list: object = Reflect.get(timer, '_idlePrev') ?? {}
  const isAsExpected =
    hasAllProperties(timer, { _idleTimeout: delayMs, _repeat: null }) &&
    hasAllProperties(list, { _idlePrev: timer }) &&
    Reflect.get(timer, '_timerArgs')?.[0] === 'argument' &&
    hasFunction(timer, '_onTimeout') &&
    typeof Reflect.get(timer, '_idleStart') === 'number'
  clearTimeout(timer)
  return isAsExpected
}

function hasTimerListMap(): boolean {
  const { setTimeout, clearTimeout } = loadBuiltinModule('timers')
  const delayMs = 987_654_321
  const timer = setTimeout(noop, delayMs)
  const hasList = (lists: unknown) => Object(lists)[delayMs]?._idlePrev === timer
  const isAsExpected = hasClosureVariable(timer.constructor, 'timerListMap', hasList)
  clearTimeout(timer)
  return isAsExpected
}

/** Without an inspector, as under `--permission`, no release lets a kid read a closure. */
function hasClosureVariable(
  closure: unknown,
  name: string,
  isValid: (value: unknown) => boolean,
): boolean {
  if (!process.features.inspector || process.permission !== undefined) return true
  return isValid(readClosureVariable(closure, name))
}

function reportsFileRequestNames(): boolean {
  loadBuiltinModule('fs').access('/', noop)
  return process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'))
}
