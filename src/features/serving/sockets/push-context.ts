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

/**
 * Node's HTTP parser stops at a listener's exception. Further input would leave a hole in the body,
 * and a request that looks complete would keep its slot after its client has gone.
 */
function stopRequestInput(request: Readable): void {
  request.push = () => false
  Object.defineProperty(request, 'complete', { get: () => false, set: () => {} })
}
