/**
 * The error for an SCGI request that failed because of its client. The handler sees it, and it is
 * logged only at debug level.
 */

import { enableCrossCopyInstanceof } from '../../../common/cross-copy-instanceof.js'

/** Each error code, with the status to send if the response has not started. */
const statusByCode = {
  ERR_SCGI_MALFORMED: 400,
  ERR_SCGI_SHORT_BODY: 400,
  ERR_SCGI_HEADERS_TIMEOUT: 408,
  ERR_SCGI_REQUEST_TIMEOUT: 408,
  /** No response can reach the client in these cases. */
  ERR_SCGI_SEND_TIMEOUT: undefined,
  ERR_SCGI_CLIENT_GONE: undefined,
} as const

/**
 * A failure caused by the client. The handler's `body` or `out` stream is destroyed with this
 * error.
 */
export class ScgiClientError extends Error {
  /** The kind of failure. */
  readonly code: keyof typeof statusByCode

  constructor(code: keyof typeof statusByCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'ScgiClientError'
    this.code = code
  }

  /** Whether a timeout ended the request. */
  get isTimeout(): boolean {
    return this.code.endsWith('_TIMEOUT')
  }

  /**
   * The status to send if the response has not started. Undefined if no response can reach the
   * client.
   */
  get status(): 400 | 408 | undefined {
    return statusByCode[this.code]
  }
}

enableCrossCopyInstanceof({ ScgiClientError })
