/** Generates the source of a preforkd configuration file from migrated pm2 apps. */

import { basename } from 'node:path'
import type { Setting } from './fields.js'
import type { Migrated } from './translate.js'

/** Arrays and objects that would make a line longer than this are split over several lines. */
const width = 80

/** Returns the source of `preforkd.config.mjs`. */
export function configurationOf(
  apps: readonly Migrated[],
  { file, deploys }: { file: string; deploys: boolean },
): string {
  const servers = apps.filter(({ leftOut }) => leftOut === undefined)
  const lines = [
    `// Generated from ${basename(file)} by preforkd migrate. Test it with: preforkd --check`,
  ]
  if (deploys) lines.push('// deploy has no equivalent: preforkd only runs servers.')
  for (const { name, leftOut } of apps) {
    if (leftOut !== undefined) lines.push(comment(`${name} was skipped: ${leftOut}`))
  }
  const needsCores = servers.some(({ settings }) => settings.some(({ code }) => code !== undefined))
  if (needsCores) lines.push('', "import { availableParallelism } from 'node:os'")
  const [one, other] = servers
  if (one === undefined) return `${lines.join('\n')}\n`
  lines.push('')
  if (other === undefined) lines.push('export default {', ...serverLines(one, '  '), '}')
  else {
    lines.push('export default [')
    for (const server of servers) lines.push('  {', ...serverLines(server, '    '), '  },')
    lines.push(']')
  }
  return `${lines.join('\n')}\n`
}

/** Formats a one-line comment, collapsing any line breaks in values from pm2. */
function comment(text: string): string {
  return `// ${text.replaceAll(/\s+/g, ' ')}`
}

function serverLines({ settings, notes }: Migrated, indent: string): string[] {
  return [
    ...settings.map((setting) => `${indent}${setting.option}: ${codeOf(setting, indent)},`),
    ...[...notes].map(([note, fields]) => indent + comment(`${fields.join(', ')}: ${note}`)),
  ]
}

function codeOf({ option, value, code }: Setting, indent: string): string {
  if (code !== undefined) return code
  const short = literal(value, ' ', '')
  if (indent.length + option.length + short.length + 3 <= width) return short
  return literal(value, `\n${indent}  `, `,\n${indent}`)
}

/**
 * Formats a value as a JavaScript literal. `separator` precedes each element of an array or object,
 * and `suffix` follows the last.
 */
function literal(value: unknown, between: string, after: string): string {
  if (typeof value === 'string') {
    const json = JSON.stringify(value)
    return /['\\]/.test(json) ? json : `'${json.slice(1, -1)}'`
  }
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) {
    const parts = value.map((part) => literal(part, '', ''))
    return after === ''
      ? `[${parts.join(', ')}]`
      : `[${between}${parts.join(`,${between}`)}${after}]`
  }
  const parts = Object.entries(value).map(
    ([name, part]) =>
      `${/^[a-z_$][\w$]*$/i.test(name) ? name : literal(name, '', '')}: ${literal(part, '', '')}`,
  )
  return `{${between}${parts.join(`,${between}`)}${after === '' ? ' ' : after}}`
}
