/** Why a kid asks a client to close a keep-alive connection. Kids count these for the parent. */

/** Operators see these names. kid/runtime/close-reason.ts decides which one applies. */
export const closeReasons = [
  'drain',
  'disabled',
  'rebalance',
  'detached',
  'stopping',
  'parkedLimit',
  'overfull',
  'longWait',
  'proxyLimit',
] as const

export type CloseReason = (typeof closeReasons)[number]
