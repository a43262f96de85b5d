/** Suggests the intended word for a mistyped option or command. */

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

/** The Levenshtein distance: the number of characters to insert, delete or replace. */
function editDistance(from: string, to: string): number {
  let previousRow = Array.from({ length: to.length + 1 }, (_, i) => i)
  for (const [i, char] of [...from].entries()) {
    const nextRow = [i + 1]
    for (let j = 0; j < to.length; j++) {
      const replaceCost = (previousRow[j] as number) + (char === to[j] ? 0 : 1)
      nextRow.push(
        Math.min(replaceCost, (previousRow[j + 1] as number) + 1, (nextRow[j] as number) + 1),
      )
    }
    previousRow = nextRow
  }
  return previousRow[to.length] as number
}
