/** Keeps the input of a request or socket in the async context in which its start was delivered. */

import type { AsyncResource } from 'node:async_hooks'
import type { Readable } from 'node:stream'

/**
 * Before Node.js 24, `enterWith` writes to the current resource, which is normally the parser or
 * handle that also delivers further input. After a wait it is `context`, and the parser or handle
 * still has the previous user.
 */
export function bindPush(stream: Readable, context: AsyncResource): void {
  const { push } = stream
  stream.push = (...args) =>
    context.runInAsyncScope(() => {
      try {
        return push.apply(stream, args)
      } catch (error) {
        if ('complete' in stream) stopRequestInput(stream)
        // Outside this scope, the error would be reported with the previous user's store and domain.
        process.nextTick(() => {
          throw error
        })
        return true
      }
    })
}

/** Like `bindPush`, and also for the other events that Node.js emits from a socket's handle. */
export function bindSocketEvents(socket: Readable, context: AsyncResource): void {
  bindPush(socket, context)
  const emit = socket.emit.bind(socket)
  socket.emit = (event: string | symbol, ...args: unknown[]) => {
    // Any other error keeps the context of the write or the `destroy()` that has caused it.
    const isReadError = event === 'error' && (args[0] as NodeJS.ErrnoException)?.syscall === 'read'
    if (event !== 'close' && !isReadError) return emit(event, ...args)
    return context.runInAsyncScope(() => emit(event, ...args))
  }
}

/**
 * Node's HTTP parser stops at a listener's exception. Further input would leave a hole in the body,
 * and a request that looks complete would keep its slot after its client has gone.
 */
function stopRequestInput(request: Readable): void {
  request.push = () => false
  Object.defineProperty(request, 'complete', { get: () => false, set: () => {} })
}
