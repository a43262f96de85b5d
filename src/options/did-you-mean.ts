/** Suggests the intended word for a mistyped option or command. */

import { distance as editDistance } from 'fastest-levenshtein'

/** The closest known word within an edit distance of 2. Letter case, `-` and `_` are ignored. */
export function findClosestWord<Word extends string>(
  typedWord: string,
  known: readonly Word[],
): Word | undefined {
  const normalize = (text: string): string => text.toLowerCase().replace(/[-_]/g, '')
  const closest = known
    .filter((word) => !isOpposite(typedWord, word))
    .map((word) => ({ word, distance: editDistance(normalize(typedWord), normalize(word)) }))
    // On a tie, a wrong letter is more likely than an extra one: "kidz" means "kids", not "kid".
    .sort((a, b) => a.distance - b.distance || b.word.length - a.word.length)[0]
  return closest !== undefined && closest.distance <= 2 ? closest.word : undefined
}

const oppositePrefixes = [
  [/^-*min/i, /^-*max/i],
  [/^-*start/i, /^-*stop/i],
  [/^(-*no[-_A-Z]|un)/, /^(?!-*no|un)/],
] as const

/** Whether two similar words have opposite meanings, so that one is no typo of the other. */
export function isOpposite(a: string, b: string): boolean {
  return oppositePrefixes.some(([x, y]) => (x.test(a) && y.test(b)) || (x.test(b) && y.test(a)))
}
