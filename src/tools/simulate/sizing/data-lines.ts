/** Reads the text files that describe a load, which people also edit and export. */

import { readFileSync } from 'node:fs'
import { decodeText } from '../../../common/decode-text.js'

export interface DataLine {
  /** Its number in the file, from 1. */
  readonly number: number
  readonly text: string
}

/** Returns the lines that are not blank, trimmed. Throws the errors of `readFileSync`. */
export function readDataLines(file: string): DataLine[] {
  return decodeText(readFileSync(file))
    .split('\n')
    .map((text, index) => ({ number: index + 1, text: text.trim() }))
    .filter(({ text }) => text !== '')
}
