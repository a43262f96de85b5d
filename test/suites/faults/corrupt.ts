/**
 * Corrupts valid input by changing, inserting, removing or duplicating bytes. Used by fault rows
 * and parser tests.
 */

/**
 * Applies one to three random changes. New bytes mostly come from `specialBytes`, which matter to
 * the parser.
 */
export function corruptBytes(bytes: Buffer, specialBytes: Buffer, random: () => number): Buffer {
  let corruptedBytes = bytes
  for (let changesLeft = 1 + Math.floor(random() * 3); changesLeft > 0; changesLeft--)
    corruptedBytes = corruptOnce(corruptedBytes, specialBytes, random)
  return corruptedBytes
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
  const randomBelow = (limit: number) => Math.floor(random() * limit)
  const offset = randomBelow(bytes.length + 1)
  const end = Math.min(bytes.length, offset + randomBelow(8))
  const [before, middle, after] = [
    bytes.subarray(0, offset),
    bytes.subarray(offset, end),
    bytes.subarray(end),
  ]
  const isSpecialByte = random() >= 1 - specialShare
  const byte = Buffer.from([
    isSpecialByte ? (specialBytes[randomBelow(specialBytes.length)] as number) : randomBelow(256),
  ])
  switch (randomBelow(4)) {
    case 0:
      return Buffer.concat([before, byte, bytes.subarray(offset + 1)])
    case 1:
      return Buffer.concat([before, byte, bytes.subarray(offset)])
    case 2:
      return Buffer.concat([before, after])
    default:
      return Buffer.concat([before, middle, middle, after])
  }
}
