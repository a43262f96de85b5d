/** Extracts the SNI name from a TLS ClientHello. Pure, and never throws. */

/** A ClientHello is under 2,000 bytes, even with post-quantum keys. */
export const mostBytes = 16_384
/**
 * One record is normal. All are parsed again for each chunk, so many small ones would cost time.
 */
const mostRecords = 64

/** Record header: type (1 byte), version (2) and length (2). */
const recordHead = 5
const handshake = 22
const longestRecord = 16_384

/** Handshake message header: type (1 byte) and length (3). */
const messageHead = 4
const clientHello = 1
/** Start of a ClientHello: version (2 bytes) and random (32). */
const helloHead = 34

/** Extension header: type (2 bytes) and length (2). */
const extensionHead = 4
const serverName = 0
/** Start of server_name: list length (2 bytes), name type (1) and name length (2). */
const nameHead = 5

/**
 * Returns the SNI name as sent, or '' if there is none. Returns undefined if more data is needed;
 * then call it again with all bytes received so far. Invalid input yields '', so that OpenSSL
 * reports the error.
 */
export function askedName(bytes: Buffer): string | undefined {
  const contents: Buffer[] = []
  let at = 0
  while (at + recordHead <= bytes.length && contents.length < mostRecords) {
    const length = numberAt(bytes, at + 3, 2)
    if (bytes[at] !== handshake || bytes[at + 1] !== 3 || length > longestRecord) break
    at += recordHead
    contents.push(bytes.subarray(at, at + length))
    at += length
  }
  // False if there are too many records, or the next one is not a handshake record.
  const mayGoOn = at + recordHead > bytes.length && bytes.length < mostBytes
  const message = Buffer.concat(contents)
  if ((message[0] ?? clientHello) !== clientHello) return ''
  const end = messageHead + numberAt(message, 1, 3)
  if (mayGoOn && message.length < end) return undefined
  return nameIn(message.subarray(messageHead, end))
}

/** Tolerates a truncated message. */
function nameIn(hello: Buffer): string {
  let at = helloHead
  // Skip the session id, cipher suites and compression methods, whose length prefixes have these
  // sizes.
  for (const size of [1, 2, 1]) at += size + numberAt(hello, at, size)
  // Skip the total length of the extensions.
  at += 2
  while (at < hello.length) {
    const start = at + extensionHead
    const end = start + numberAt(hello, at + 2, 2)
    if (numberAt(hello, at, 2) === serverName)
      return hello.toString('latin1', start + nameHead, end)
    at = end
  }
  return ''
}

/** Reads a big-endian integer of `size` bytes. Missing bytes count as 0. */
function numberAt(bytes: Buffer, at: number, size: number): number {
  let number = 0
  for (let i = at; i < at + size; i++) number = number * 256 + (bytes[i] ?? 0)
  return number
}
