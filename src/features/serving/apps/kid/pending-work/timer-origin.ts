/** Finds out where a timer came from: the place in the code that has set it. */

/*
 * Async context would follow a loop more exactly. But before Node.js 24 it hooks every promise, and
 * on Node.js 20 a request with 30 awaits took about half as much CPU time again.
 */

/** The origin of the timers that Socket.IO runs for each client. */
export const heartbeatOrigin = 'heartbeat'

/** Socket.IO's files. In a bundle, only the names of its methods remain. */
const socketIoFilePattern = /\/node_modules\/(engine|socket)\.io\//
const socketIoMethods = ['schedulePing', 'resetPingTimeout']

/** A promise's executor, `new Promise`, the `sleep()` helper, and its caller. */
const maxStackFrames = 4

/** Separates a `sleep()` helper from its caller in an origin. */
const callerSeparator = ' < '

/** The origin of the timer that the caller of `wrapper` is setting. */
export function findTimerOrigin(wrapper: AnyFunction, isPromise: boolean): string | undefined {
  const frames = captureFrames(wrapper)
  const [first, second] = frames
  if (first === undefined) return undefined
  const isSocketIo =
    socketIoFilePattern.test(first.getFileName() ?? '') ||
    socketIoMethods.includes(first.getFunctionName() ?? '')
  if (isSocketIo) return heartbeatOrigin
  const isInExecutor = second?.isConstructor() === true && second.getFunctionName() === 'Promise'
  if (!isInExecutor && !isPromise) return formatFrameLocation(first)
  // Loops and requests share a `sleep()` helper, so only its caller tells them apart.
  const callers = isInExecutor ? frames.slice(2) : frames.slice(0, 2)
  return (
    callers.filter(isCallInApp).map(formatFrameLocation).join(callerSeparator) ||
    formatFrameLocation(first)
  )
}

/** The origin that an async function has after its first `await`, when it has no caller. */
export function originWithoutCaller(origin: string): string {
  return origin.split(callerSeparator, 1)[0] as string
}

export type AnyFunction = (...args: unknown[]) => unknown

/** A library often starts a loop in one method and renews it in another, so its file is enough. */
function formatFrameLocation(frame: NodeJS.CallSite): string {
  const file = frame.getFileName() ?? ''
  if (file.includes('/node_modules/')) return file
  return `${file}:${frame.getLineNumber()}:${frame.getColumnNumber()}`
}

function isCallInApp(frame: NodeJS.CallSite): boolean {
  return !frame.isAsync() && !(frame.getFileName() ?? 'node:').startsWith('node:')
}

/** Takes V8's call sites instead of a text, which would be slower and run the app's source maps. */
function captureFrames(below: AnyFunction): NodeJS.CallSite[] {
  const { stackTraceLimit, prepareStackTrace } = Error
  const holder: { stack?: unknown } = {}
  // `Reflect.set` does not throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', maxStackFrames)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, frames: NodeJS.CallSite[]) => frames)
  try {
    Error.captureStackTrace(holder, below)
    return Array.isArray(holder.stack) ? holder.stack : []
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  }
}
