/** The limit of a lingering close, shared by the parent and kids. */

/** How many bytes are read and discarded after the response. */
export const MAX_LINGER_BYTES = 16 * 1024 * 1024
