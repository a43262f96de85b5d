/** What parent and kids put into `Retry-After` when they answer 503 because of overload. */

/** The shortest wait that the header can name. Nobody knows when an overload ends. */
export const retryAfterSeconds = 1
