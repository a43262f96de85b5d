/**
 * Finds the values that an ecosystem file gets from outside itself: from another file, a command or
 * a package. It compares text, so it works however the value was read.
 */

import { computedValuePlaceholder, splitReferences } from './env-references.js'

const secretNamePattern = /pass|pwd|secret|token|key|credential|private|salt|dsn/i
const urlWithPassword = /:\/\/[^/@]*:[^/@]+@/

/** Whether a value has a word that `knownText` lacks. A number on its own is often a sum. */
export function comesFromOutsideFile(value: unknown, knownText: string): boolean {
  if (typeof value === 'object' && value !== null) {
    return Object.values(value).some((member) => comesFromOutsideFile(member, knownText))
  }
  if (typeof value !== 'string' || value === computedValuePlaceholder) return false
  return splitReferences(value)
    .map((part) => (typeof part === 'string' ? part : (part.fallback ?? '')))
    .flatMap((text) => text.match(/[\p{L}\p{N}]+/gu) ?? [])
    .some((word) => !knownText.includes(word))
}

/** Judges by the value's name, and by the value, which may contain names such as `--token`. */
export function looksLikeSecret(name: string, value: unknown): boolean {
  const text = `${name} ${JSON.stringify(value)}`
  return secretNamePattern.test(text) || urlWithPassword.test(text)
}
