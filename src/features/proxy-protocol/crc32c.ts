/**
 * CRC-32C (Castagnoli), the optional checksum of a version 2 PROXY header. zlib has only the IEEE
 * CRC-32.
 */

/**
 * The polynomial 0x1EDC6F41 in reversed bit order, because bytes are processed from the lowest bit.
 */
const polynomial = 0x82f6_3b78

/** The lookup table, indexed by byte. */
const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1
  return crc
})

/** Returns the checksum as an unsigned 32-bit integer. */
export function crc32c(bytes: Uint8Array): number {
  let crc = 0xffff_ffff
  for (const byte of bytes) crc = (crc >>> 8) ^ (table[(crc ^ byte) & 0xff] as number)
  return ~crc >>> 0
}
