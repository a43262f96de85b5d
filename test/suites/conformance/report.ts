/**
 * Formats conformance results: a table with one row per source, and each difference with its
 * request and responses.
 */

import type { Difference } from './compare.js'
import { intentionalDifferences } from './exceptions.js'
import type { Probe } from './probe.js'
import type { ProbeResponse } from './send.js'

/** Longer text is truncated. This fits two requests or their responses. */
const maxShownChars = 600

/** Formats a table of the probe counts for each source. */
export function formatSummaryTable(
  probes: readonly Probe[],
  differences: readonly Difference[],
): string {
  const sources = new Map<string, { probes: number; different: number }>()
  const rowOf = (source: string) => {
    const row = sources.get(source) ?? { probes: 0, different: 0 }
    sources.set(source, row)
    return row
  }
  for (const { source } of probes) rowOf(source).probes++
  for (const { probe } of differences) rowOf(probe.source).different++
  const lines = [['source', 'probes', 'same', 'different']]
  for (const [source, row] of sources) {
    lines.push([source, ...[row.probes, row.probes - row.different, row.different].map(String)])
  }
  return lines
    .map(
      ([name = '', ...counts]) => `${name.padEnd(20)}${counts.map((n) => n.padStart(10)).join('')}`,
    )
    .join('\n')
}

/** Formats one difference: the probe, and each server's response. */
export function formatDifference({ probe, plain, ours }: Difference): string {
  const sentText = probe.parts.map((part) => quoteTruncated(part.toString('latin1'))).join(' then ')
  return [
    `${probe.source} ${probe.name}`,
    `  sent      ${sentText}`,
    `  Node.js   ${formatResponse(plain)}`,
    `  preforkd  ${formatResponse(ours)}`,
  ].join('\n')
}

/** Lists how often each exception applied. */
export function formatExceptionCounts(differences: readonly Difference[]): string {
  return intentionalDifferences
    .map(({ name, reason }) => {
      const count = differences.filter(({ exception }) => exception?.name === name).length
      return `on purpose: ${count} of ${name} (${reason})`
    })
    .join('\n')
}

function formatResponse({ text, end }: ProbeResponse): string {
  return `${end}, ${text === '' ? 'nothing' : quoteTruncated(text)}`
}

function quoteTruncated(text: string): string {
  const quotedText = JSON.stringify(text)
  return quotedText.length > maxShownChars
    ? `${quotedText.slice(0, maxShownChars)}... (${text.length} bytes)`
    : quotedText
}
