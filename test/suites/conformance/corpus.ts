/**
 * Reads a public corpus of probes from `corpus.json` in the HTTP_PROBES folder. The project does
 * not include one.
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import type { Probe } from './probe.js'

const corpusSchema = z
  .array(z.object({ src: z.string(), name: z.string(), parts: z.array(z.base64()).min(1) }))
  .min(1)

/** The reason to skip corpus tests; false if HTTP_PROBES is set. */
export const corpusSkipReason =
  process.env.HTTP_PROBES === undefined &&
  'no public probes: HTTP_PROBES does not name the folder of a corpus.json'

/**
 * Reads the probes in a folder.
 * @throws Error that names the file, if it is missing or invalid
 */
export function readCorpus(folder = process.env.HTTP_PROBES ?? ''): Probe[] {
  const file = join(folder, 'corpus.json')
  try {
    return corpusSchema
      .parse(JSON.parse(readFileSync(file, 'utf8')))
      .map(({ src, name, parts }) => ({
        source: src,
        name,
        parts: parts.map((part) => Buffer.from(part, 'base64')),
      }))
  } catch (error) {
    const cause = error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message
    throw new Error(`HTTP_PROBES: no probes can be read from ${file}: ${cause}`, { cause: error })
  }
}
