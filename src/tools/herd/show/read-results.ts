/** Reads and validates results.jsonl for `preforkd herd report`. */

import { readFileSync, statSync } from 'node:fs'
import { decodeText } from '../../../common/decode-text.js'
import { UsageError } from '../../../common/errors.js'
import { formatVersion, lineSchema, type ResultLine, type RunLine } from '../results.js'

/** A full run writes a few megabytes, so a file this large cannot be a results file. */
const maxFileBytes = 256 * 1024 ** 2

/**
 * Reads a results file.
 * @throws UsageError that names the file and, for an invalid record, the line
 */
export function readResults(file: string): [RunLine, ...ResultLine[]] {
  let content: string
  try {
    const { size } = statSync(file)
    if (size > maxFileBytes)
      throw new UsageError(`${file} is larger than 256 MiB, so it cannot be a herd results file`)
    content = decodeText(readFileSync(file))
  } catch (error) {
    if (error instanceof UsageError) throw error
    throw new UsageError(`cannot read ${file}: ${(error as NodeJS.ErrnoException).code}`)
  }
  return parseResults(content, file)
}

/**
 * Parses the content of a results file. `file` is used only in error messages.
 * @throws UsageError
 */
export function parseResults(content: string, file: string): [RunLine, ...ResultLine[]] {
  const lines = content.split('\n')
  // Every line ends with a newline, so the last element is either empty or a truncated line.
  if (lines.at(-1) === '') lines.pop()
  const [first, ...rest] = lines.map((line, i) => parseLine(line, i + 1, file))
  if (first === undefined) throw new UsageError(`${file} is empty: there are no results to draw`)
  if (first.type !== 'run') {
    throw new UsageError(`${file}, line 1: the first line must be the run, not a ${first.type}`)
  }
  const secondRunIndex = rest.findIndex(({ type }) => type === 'run')
  if (secondRunIndex !== -1) {
    throw new UsageError(
      `${file}, line ${secondRunIndex + 2}: a second run; each run needs its own file`,
    )
  }
  return [first, ...rest]
}

function parseLine(line: string, number: number, file: string): ResultLine {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch {
    throw new UsageError(`${file}, line ${number} is truncated or not JSON`)
  }
  if (((value as Partial<RunLine> | null)?.format ?? 0) > formatVersion) {
    throw new UsageError(
      `${file} was written by a later release of preforkd: use that release to draw it`,
    )
  }
  const parsed = lineSchema.safeParse(value)
  if (parsed.success) return parsed.data
  const [issue] = parsed.error.issues
  const fieldPath = issue?.path.join('.') ?? ''
  const subject = fieldPath === '' ? 'it' : fieldPath
  throw new UsageError(
    `${file}, line ${number} is not a valid result: ${subject}: ${issue?.message ?? 'is invalid'}`,
  )
}
