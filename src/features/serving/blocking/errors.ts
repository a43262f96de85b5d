/**
 * Errors that a blocking connection throws when the client is at fault. The kid catches them if the
 * handler does not.
 */

import { enableCrossCopyInstanceof } from '../../../common/cross-copy-instanceof.js'

/** The client disconnected or violated the handler's protocol. */
export class ConnectionError extends Error {
  /**
   * An errno name such as ECONNRESET or EPIPE, or one of ENDED (early EOF), TOO_LONG (line too
   * long) and TIMEOUT.
   */
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.name = new.target.name
    this.code = code
  }
}

/** The client was too slow. */
export class ConnectionTimeout extends ConnectionError {
  constructor(message: string) {
    super('TIMEOUT', message)
  }
}

enableCrossCopyInstanceof({ ConnectionError, ConnectionTimeout })
