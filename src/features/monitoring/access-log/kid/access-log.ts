/**
 * The access log interface for code that serves requests. A kid loads this only if the `accessLog`
 * option is set.
 */

import type { KidSettings } from '../../../../protocol/kid-settings.js'
import { type CompletedRequest, formatAccessLine } from '../access-lines.js'
import { ForwardedHeaders } from './forwarded.js'

export interface AccessLog extends ReturnType<typeof createAccessLog> {}

/** `write` receives one complete line and must not block. */
export function createAccessLog(
  write: (line: string) => void,
  settings: Pick<KidSettings, 'accessLogFormat' | 'accessLogExclude' | 'trustedProxies'>,
) {
  const exclusions = new Set(settings.accessLogExclude)
  return {
    forwarded: new ForwardedHeaders(settings.trustedProxies),
    /** Logs a request that was answered, or whose client disconnected. */
    logRequest(completedRequest: CompletedRequest): void {
      const { url, status, startedAt } = completedRequest
      // Failures are logged even for excluded paths, including clients that disconnected (499).
      if (exclusions.size > 0 && status < 400 && exclusions.has(url.split('?', 1)[0] as string))
        return
      const durationMs = performance.now() - startedAt
      write(
        formatAccessLine(
          completedRequest,
          { startedAt: Date.now() - durationMs, durationMs },
          settings.accessLogFormat,
        ),
      )
    },
  }
}
