/** Returns the message of the UsageError that a function throws, for exact comparison. */

import { UsageError } from '../../../src/common/errors.js'

export function usageErrorOf(read: () => unknown): string {
  try {
    read()
  } catch (error) {
    if (error instanceof UsageError) return error.message
    throw error
  }
  return 'not refused'
}
