/** A limit that the parent shares with its own kids, and that is not part of the public protocol. */

/** How long a recycled kid may decline `retire` for a connection that has sent no request yet. */
export const FIRST_REQUEST_TIMEOUT_MS = 2_000
