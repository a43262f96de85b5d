/**
 * Keeps values from the environment out of the generated file, because they may be secrets. A value
 * that the ecosystem file built from variables becomes a string with references to them, which
 * `generateConfig` writes as `process.env.NAME`.
 */

import { type Evaluation, markerPattern } from './evaluate.js'

export interface EnvReference {
  readonly name: string
  /** What the ecosystem file uses if the variable is not set. */
  readonly fallback?: string
}

/** Stands for a value that may be a secret, and that references cannot express. */
export const computedValuePlaceholder = '\uE000computed\uE001'

/** A reference is hexadecimal, so that it stays one word when arguments are split. */
const referencePattern = /\uE000([\da-f]+)\uE001/

/** One value in each run of the file. A run that failed has no entry. */
export interface ValueByMode {
  readonly real: unknown
  readonly unset?: unknown
  readonly marked?: unknown
}

/**
 * Returns the real value if it contains nothing from the environment. Otherwise it returns a string
 * with references, or `computedValuePlaceholder`. If the file fails with other variables, only a
 * value that appears in its `source` is known to be safe.
 */
export function replaceWithReferences(
  values: ValueByMode,
  variables: Evaluation['variablesRead'],
  source: string,
): unknown {
  const { real, unset, marked } = values
  const parts = typeof marked === 'string' ? inferReferenceParts(marked, unset) : []
  if (parts.length > 1) {
    const expanded = parts.map((part) => {
      if (typeof part === 'string') return part
      return variables[part.name] || (part.fallback ?? variables[part.name] ?? 'undefined')
    })
    if (expanded.join('') === String(real ?? undefined)) return parts.map(encodePart).join('')
  }
  const realJson = JSON.stringify(real ?? null)
  const isUnaffected =
    'unset' in values || 'marked' in values
      ? realJson === JSON.stringify(('unset' in values ? unset : marked) ?? null)
      : source.includes(String(real))
  return isUnaffected ? real : computedValuePlaceholder
}

/** Splits a marked value at its markers. The value without variables shows their fallbacks. */
function inferReferenceParts(marked: string, unset: unknown): (string | EnvReference)[] {
  const pieces = marked.split(markerPattern)
  const pattern = pieces.map((piece, i) => (i % 2 === 0 ? escapeRegExp(piece) : '(.*)')).join('')
  const fallbacks = new RegExp(`^${pattern}$`, 's').exec(String(unset ?? undefined))
  return pieces.map((piece, i) => {
    if (i % 2 === 0) return piece
    const fallback = fallbacks?.[(i + 1) / 2] ?? 'undefined'
    return fallback === 'undefined' ? { name: piece } : { name: piece, fallback }
  })
}

function escapeRegExp(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}

function encodePart(part: string | EnvReference): string {
  if (typeof part === 'string') return part
  return `\uE000${Buffer.from(JSON.stringify(part)).toString('hex')}\uE001`
}

/** Splits a string into its literal text and its references, without empty parts. */
export function splitReferences(text: string): (string | EnvReference)[] {
  return text
    .split(referencePattern)
    .map((piece, i) => (i % 2 === 0 ? piece : JSON.parse(Buffer.from(piece, 'hex').toString())))
    .filter((part) => part !== '')
}

/** Writes each reference as `$NAME`, for a message. */
export function describeReferences(text: string): string {
  return splitReferences(text)
    .map((part) => (typeof part === 'string' ? part : `$${part.name}`))
    .join('')
}
