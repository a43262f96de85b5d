/** Extracts the SNI name from a TLS ClientHello. Pure, and never throws. */

/** A ClientHello is under 2,000 bytes, even with post-quantum keys. */
export const maxClientHelloBytes = 16_384
/**
 * One record is normal. All are parsed again for each chunk, so many small ones would cost time.
 */
const maxRecords = 64

/** Record header: type (1 byte), version (2) and length (2). */
const recordHeaderBytes = 5
const handshakeRecordType = 22
const maxRecordBytes = 16_384

/** Handshake message header: type (1 byte) and length (3). */
const messageHeaderBytes = 4
const clientHelloType = 1
/** Start of a ClientHello: version (2 bytes) and random (32). */
const helloHeaderBytes = 34

/** Extension header: type (2 bytes) and length (2). */
const extensionHeaderBytes = 4
const serverNameExtension = 0
/** Start of server_name: list length (2 bytes), name type (1) and name length (2). */
const nameHeaderBytes = 5

/**
 * Returns the SNI name as sent, or '' if there is none. Returns undefined if more data is needed;
 * then call it again with all bytes received so far. Invalid input yields '', so that OpenSSL
 * reports the error.
 */
export function parseServerName(bytes: Buffer): string | undefined {
  const contents: Buffer[] = []
  let offset = 0
  while (offset + recordHeaderBytes <= bytes.length && contents.length < maxRecords) {
    const length = readUint(bytes, offset + 3, 2)
    if (bytes[offset] !== handshakeRecordType || bytes[offset + 1] !== 3 || length > maxRecordBytes)
      break
    offset += recordHeaderBytes
    contents.push(bytes.subarray(offset, offset + length))
    offset += length
  }
  // False if there are too many records, or the next one is not a handshake record.
  const mayContinue =
    offset + recordHeaderBytes > bytes.length && bytes.length < maxClientHelloBytes
  const message = Buffer.concat(contents)
  if ((message[0] ?? clientHelloType) !== clientHelloType) return ''
  const end = messageHeaderBytes + readUint(message, 1, 3)
  if (mayContinue && message.length < end) return undefined
  return findServerName(message.subarray(messageHeaderBytes, end))
}

/** Tolerates a truncated message. */
function findServerName(hello: Buffer): string {
  let offset = helloHeaderBytes
  // Skip the session id, cipher suites and compression methods, whose length prefixes have these
  // sizes.
  for (const size of [1, 2, 1]) offset += size + readUint(hello, offset, size)
  // Skip the total length of the extensions.
  offset += 2
  while (offset < hello.length) {
    const start = offset + extensionHeaderBytes
    const end = start + readUint(hello, offset + 2, 2)
    if (readUint(hello, offset, 2) === serverNameExtension)
      return hello.toString('latin1', start + nameHeaderBytes, end)
    offset = end
  }
  return ''
}

/** Reads a big-endian integer of `size` bytes. Missing bytes count as 0. */
function readUint(bytes: Buffer, offset: number, size: number): number {
  let number = 0
  for (let i = offset; i < offset + size; i++) number = number * 256 + (bytes[i] ?? 0)
  return number
}
