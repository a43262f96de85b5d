/**
 * Generates seeded random output for hostile kids: valid protocol lines, almost valid ones, and
 * noise.
 */

/** Returns a random number in [0, 1). */
export type Random = () => number

export function randomInt(random: Random, min: number, max: number): number {
  return min + Math.floor(random() * (max - min + 1))
}

export function oneOf<T>(random: Random, choices: readonly T[]): T {
  return choices[Math.floor(random() * choices.length)] as T
}

/**
 * Invalid replacements for a number: stale, too high, beyond the safe integers, in another
 * notation, or missing.
 */
const invalidNumbers: readonly ((correct: number) => string)[] = [
  (correct) => String(correct - 1),
  (correct) => String(correct + 1),
  (correct) => String(correct + 1_000),
  (correct) => `0${correct}`,
  (correct) => `${correct}.0`,
  (correct) => `0x${correct.toString(16)}`,
  ...['0', '-1', '+1', '1e0', 'NaN', 'null', '', ' ', '65535', '65536', '4294967296'].map(
    (text) => () => text,
  ),
  ...['9007199254740991', '9007199254740992', '99999999999999999999999999'].map(
    (text) => () => text,
  ),
]

const hostileTexts = [
  'GET /',
  '__proto__',
  '{"__proto__":{"held":-1}}',
  '\x1b[2J',
  '%s%n',
  '-',
  ' x',
  '',
]
const errnoNames = [
  'EAGAIN',
  'EMFILE',
  'ENFILE',
  'EINVAL',
  'EBADF',
  'ECONNABORTED',
  'E',
  'eagain',
  '',
]

/** Line templates. `SEQ` is a sequence number, `N` a count, and `TEXT` any text. */
const lineTemplates = [
  'idle N',
  'idle N next pings',
  'accepted SEQ N',
  'accepted SEQ 0',
  'failed SEQ 0 CODE',
  'done SEQ N',
  'done 0 N',
  'cut SEQ N',
  'cut 0 N',
  'skip SEQ N',
  'park SEQ N',
  'resume SEQ N',
  'waiting N',
  'waiting 0',
  'label SEQ TEXT',
  'detach SEQ N',
  'ended N',
  'detached 1 TEXT',
  'client SEQ TEXT',
  'reported N',
  'leaving TEXT',
  'pong',
]

/**
 * Generates a line about order `seq`. Each number in it is invalid with the probability
 * `errorRate`.
 */
export function randomLine(random: Random, seq: number, errorRate = 0.3): string {
  const number = (correct: number) =>
    random() < errorRate ? oneOf(random, invalidNumbers)(correct) : String(correct)
  return oneOf(random, lineTemplates)
    .replace('SEQ', () => number(seq))
    .replace(/\bN\b/, () => number(randomInt(random, 1, 3)))
    .replace('TEXT', () => oneOf(random, hostileTexts))
    .replace('CODE', () => oneOf(random, errnoNames))
}

/** Random bytes as a latin1 string. Short strings are more likely. */
export function randomNoise(random: Random): string {
  const allBytes = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code)).join('')
  const words = 'acceptdonidlefaileavingshutwrksumk 0123456789\n'
  const alphabet = oneOf(random, [allBytes, ' 0123456789\n', words, '\n', 'x'])
  const length = Math.ceil(4_096 ** random())
  const randomChar = () => alphabet.charAt(randomInt(random, 0, alphabet.length - 1))
  return Array.from({ length }, randomChar).join('')
}
