/** The constants of protocol version 1, shared by the parent and kids. */

/**
 * The value of `PREFORKD_PROTOCOL`. A kid that does not support this version must refuse to start.
 */
export const PROTOCOL_VERSION = '1'

/**
 * The maximum line length, including the newline. Lines are short enough for atomic pipe writes.
 */
export const MAX_LINE_BYTES = 64

/** The maximum count of connections or slots in a line, and the maximum listener number. */
export const MAX_CONNECTION_COUNT = 65_535

/** The maximum number of connections in one report, so that its lines fit into a pipe. */
export const MAX_REPORTED_CONNECTIONS = 512

/** The maximum order number, which is still exact as a double. */
export const MAX_SEQ = Number.MAX_SAFE_INTEGER

/** The order number that stands for parked connections. Real orders start at 1. */
export const PARKED_SEQ = 0

/** The order number of connections that a kid reports with `adopted`. No real order reaches it. */
export const ADOPTED_SEQ = MAX_SEQ

/**
 * The value of `PREFORKD_FEATURES`: the protocol extensions that a kid may use with this parent.
 * `parking` adds `park`, `resume`, `waiting`, `done 0` and `cut 0`; `ends` adds `cut` and `skip`.
 * `next`, `clients`, `pings` and `more` are words after `idle SLOTS`; `clients` also adds `client`,
 * and `pings` adds `pong`.
 */
export const PROTOCOL_FEATURES = ['parking', 'ends', 'next', 'clients', 'pings', 'more'] as const

/** The environment variables that describe what a kid has inherited. */
export const environmentNames = {
  protocol: 'PREFORKD_PROTOCOL',
  features: 'PREFORKD_FEATURES',
  commandFd: 'PREFORKD_COMMAND_FD',
  statusFd: 'PREFORKD_STATUS_FD',
  messagesInFd: 'PREFORKD_MESSAGES_IN_FD',
  messagesOutFd: 'PREFORKD_MESSAGES_OUT_FD',
  kid: 'PREFORKD_KID',
  index: 'PREFORKD_INDEX',
  generation: 'PREFORKD_GENERATION',
  listenFds: 'LISTEN_FDS',
  listenFdNames: 'LISTEN_FDNAMES',
} as const

/** How long a kid without connections may decline `retire` for its app's pending work. */
export const MAX_RETIRE_DELAY_MS = 3_600_000
