/** Decides from the unread bytes of a new connection whether skipping it could lose a write. Pure. */

/** How much of a connection's input is looked at. That is Node's limit for the head of a request. */
export const maxPeekBytes = 16_384

/**
 * The method in an HTTP request line or an SCGI header. It is not anchored, because a PROXY header
 * or a pipelined request may come first. HTTP/2 starts with the method PRI.
 */
const methodPattern = /([A-Z]{3,16}) \S+ HTTP\/\d|REQUEST_METHOD\0([^\0]*)/g
const safeMethodPattern = /^(?:GET|HEAD|OPTIONS)$/

/** False only if there is no input, or if all of it is known to be reads. */
export function mayContainWrite(input: string): boolean {
  if (input.length >= maxPeekBytes) return true
  const methods = Array.from(input.matchAll(methodPattern), ([, http, scgi]) => http ?? scgi ?? '')
  if (methods.length === 0) return input !== ''
  return !methods.every((method) => safeMethodPattern.test(method))
}
