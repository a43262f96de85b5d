/** Keeps the input of a request or socket in the async context in which its start was delivered. */

import type { AsyncResource } from 'node:async_hooks'
import type { Domain } from 'node:domain'
import type { Readable } from 'node:stream'

/**
 * Before Node.js 24, `enterWith` writes to the current resource, which is normally the parser or
 * handle that also delivers further input. After a wait it is `context`, and the parser or handle
 * still has the previous user.
 */
export function bindPush(stream: Readable, context: AsyncResource): void {
  const { push } = stream
  const pushInContext = (...args: Parameters<Readable['push']>): boolean => {
    let failedDomain: Domain | null | undefined
    try {
      return context.runInAsyncScope(() => {
        try {
          return push.apply(stream, args)
        } catch (error) {
          failedDomain = (process as { domain?: Domain | null }).domain
          throw error
        }
      })
    } finally {
      // The end of the scope may have exited the domain that must get a listener's exception.
      failedDomain?.enter()
    }
  }
  stream.push = pushInContext
}
