/** `umask` refuses the numbers that were meant as octal. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'

const parse = (umask: string | number) => parseOptions({ handler: 'h.js', umask }).umask

test('umask: the numbers 22, 27 and 77 are refused, and their strings are octal', async (t) => {
  for (const umask of [22, 27, 77]) {
    t.throws(() => parse(umask), new RegExp(`^umask must be written in octal, as '0${umask}'`))
    const octal = Number.parseInt(`${umask}`, 8)
    t.strictSame([parse(`${umask}`), parse(`0${umask}`), parse(octal)], [octal, octal, octal])
  }
})
