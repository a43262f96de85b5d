/** The `Retry-After` value that the parent and kids send with a 503 during an overload. */

/** The shortest delay that the header can express, because the end of an overload is unknown. */
export const retryAfterSeconds = 1
