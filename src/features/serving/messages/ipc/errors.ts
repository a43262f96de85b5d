/** The error that a channel throws if a message cannot be sent or no answer arrives. */

import { enableCrossCopyInstanceof } from '../../../../common/cross-copy-instanceof.js'

/** Why a message or a question failed. */
export type ChannelErrorCode =
  | 'CLOSED' // the channel is closed, or the other side is gone
  | 'CUT_OFF' // the other side ended in the middle of a message
  | 'FULL' // the other side is not reading, and the buffer is full
  | 'MALFORMED' // the other side sent invalid data
  | 'REFUSED' // the other side has no answerer, or its answerer failed
  | 'TIMEOUT' // no answer arrived in time
  | 'TOO_LONG' // the message exceeds `maxMessage`

/** A channel operation failed. The message is one sentence. */
export class ChannelError extends Error {
  /** The machine-readable reason. */
  readonly code: ChannelErrorCode

  constructor(code: ChannelErrorCode, message: string) {
    super(message)
    this.name = 'ChannelError'
    this.code = code
  }
}

enableCrossCopyInstanceof({ ChannelError })
