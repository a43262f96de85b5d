/** Makes `shareMetrics(registry)` work in a handler, although that call passes no `kid`. */

import { firstLineOfError } from '../../../common/errors.js'
import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { metricsPublisherKey } from '../../../kid/runtime/handler/shared-symbols.js'
import { channelOf } from '../../serving/messages/in-kids.js'

type Publish = (kid: Kid) => Promise<void>

/**
 * Calls `publish` as soon as the kid can send messages, or else logs why it cannot. Never rejects,
 * because a handler can serve without its metrics.
 */
export type MetricsPublisher = (publish: Publish) => Promise<void>

/** Must follow the feature `messages`, which opens the channel once the handler has loaded. */
export function attach(kid: KidProcess): KidFeature {
  const { handle, startupInfo } = kid
  const postponed: Publish[] = []
  let hasWarned = false

  const warnOnce = (reason: string): void => {
    if (hasWarned) return
    hasWarned = true
    handle.log.warn(
      { event: 'preforkd.metrics.not_shared' },
      `shareMetrics could not publish the metrics: ${reason}`,
    )
  }

  const publisher: MetricsPublisher = async (publish) => {
    if (startupInfo.settings.messages !== 'on') {
      // All kids run the same code at their start, so one of them warns.
      if (kid.isSetUp || startupInfo.index === 0)
        warnOnce("a handler needs --messages on (messages: 'on')")
    } else if (channelOf(kid) === undefined) {
      // Do not wait for the channel: a top-level await of this call would keep it from opening.
      postponed.push(publish)
    } else await publish(handle).catch((error: unknown) => warnOnce(firstLineOfError(error)))
  }

  Object.defineProperty(process, metricsPublisherKey, { value: publisher })
  return {
    onHandlerLoaded() {
      for (const publish of postponed.splice(0)) void publisher(publish)
    },
  }
}
