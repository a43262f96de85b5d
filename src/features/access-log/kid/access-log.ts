/**
 * The access log interface for code that serves requests. A kid loads this only if the `accessLog`
 * option is set.
 */

import type { KidSettings } from '../../../protocol/kid-settings.js'
import { accessLine, type Exchange } from '../access-lines.js'
import { Forwarded } from './forwarded.js'

export interface AccessLog extends ReturnType<typeof accessLogOf> {}

/** `write` receives one complete line and must not block. */
export function accessLogOf(
  write: (line: string) => void,
  settings: Pick<KidSettings, 'accessLogFormat' | 'accessLogExclude' | 'trustedProxies'>,
) {
  const excluded = new Set(settings.accessLogExclude)
  return {
    forwarded: new Forwarded(settings.trustedProxies),
    /** Logs a request that was answered, or whose client disconnected. */
    note(exchange: Exchange): void {
      const { url, status, begun } = exchange
      // Failures are logged even for excluded paths, including clients that disconnected (499).
      if (excluded.size > 0 && status < 400 && excluded.has(url.split('?', 1)[0] as string)) return
      const duration = performance.now() - begun
      write(accessLine(exchange, { at: Date.now() - duration, duration }, settings.accessLogFormat))
    },
  }
}
