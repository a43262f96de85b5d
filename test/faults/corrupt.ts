/**
 * Corrupts valid input by changing, inserting, removing or duplicating bytes. Used by fault rows
 * and parser tests.
 */

/**
 * Applies one to three random changes. New bytes mostly come from `specialBytes`, which matter to
 * the parser.
 */
export function corruptBytes(bytes: Buffer, specialBytes: Buffer, random: () => number): Buffer {
  let corrupted = bytes
  for (let times = 1 + Math.floor(random() * 3); times > 0; times--)
    corrupted = corruptOnce(corrupted, specialBytes, random)
  return corrupted
}

/**
 * Applies one random change. A new byte comes from `specialBytes` with the probability
 * `specialShare`.
 */
export function corruptOnce(
  bytes: Buffer,
  specialBytes: Buffer,
  random: () => number,
  specialShare = 0.75,
): Buffer {
  const roll = (limit: number) => Math.floor(random() * limit)
  const at = roll(bytes.length + 1)
  const end = Math.min(bytes.length, at + roll(8))
  const [before, middle, after] = [
    bytes.subarray(0, at),
    bytes.subarray(at, end),
    bytes.subarray(end),
  ]
  const meaningful = random() >= 1 - specialShare
  const byte = Buffer.from([
    meaningful ? (specialBytes[roll(specialBytes.length)] as number) : roll(256),
  ])
  switch (roll(4)) {
    case 0:
      return Buffer.concat([before, byte, bytes.subarray(at + 1)])
    case 1:
      return Buffer.concat([before, byte, bytes.subarray(at)])
    case 2:
      return Buffer.concat([before, after])
    default:
      return Buffer.concat([before, middle, middle, after])
  }
}
