/**
 * The file descriptors that the lab's kids and parent inherit, and the one-byte protocol between
 * them.
 */

/** A kid's file descriptors. It gets only those that its strategy needs. */
export const kidFds = { listener: 3, commands: 4, statuses: 5 } as const

/** The file descriptors of the lab's parent. The kids' command pipes start at `firstCommand`. */
export const parentFds = { listener: 3, statuses: 4, firstCommand: 5 } as const

/** A status byte is the kid's number (0 to 63) plus one of these codes. An order is any byte. */
export const statusCodes = { accepted: 0, nothing: 64, idle: 128 } as const

/** Extracts the kid's number from a status byte. */
export const kidNumberOf = (byte: number): number => byte & 63
export const statusCodeOf = (byte: number): number => byte & 192
