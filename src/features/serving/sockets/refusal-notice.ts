/**
 * Any client can fail a PROXY header or a TLS handshake, so each failure is logged only at debug
 * level. If all of them fail, the cause is more likely the setup, and one info line names it.
 */

import type { Kid } from '../../../kid/runtime/handler/handler.js'

const minRefusals = 3

type RefusalEvent = 'preforkd.proxy_protocol.refused' | 'preforkd.tls.handshake_failed'

/** One per kid and protocol. */
export class RefusalNotice {
  /** Set by the first client that gets through. */
  hasAccepted = false
  #refusalCount = 0

  /** Do not count a client that has only connected and closed, as a health check does. */
  countRefusal({ log }: Kid, event: RefusalEvent, message: string): void {
    if (this.hasAccepted || ++this.#refusalCount !== minRefusals) return
    log.info(
      { event },
      `${message}; this kid has refused ${minRefusals} such connections and accepted none, and logs further ones only at debug level`,
    )
  }
}
