/** Generates the source of a preforkd configuration file from migrated pm2 apps. */

import { basename } from 'node:path'
import type { OptionSetting } from './fields.js'
import type { MigratedApp } from './translate.js'

/** Arrays and objects that would make a line longer than this are split over several lines. */
const maxLineLength = 80

/** Returns the source of `preforkd.config.mjs`. */
export function generateConfig(
  apps: readonly MigratedApp[],
  { file, hasDeploySection }: { file: string; hasDeploySection: boolean },
): string {
  const servers = apps.filter(({ skipReason }) => skipReason === undefined)
  const lines = [
    `// Generated from ${basename(file)} by preforkd migrate. Test it with: preforkd --check`,
  ]
  if (hasDeploySection) lines.push('// deploy has no equivalent: preforkd only runs servers.')
  for (const { name, skipReason } of apps) {
    if (skipReason !== undefined) lines.push(formatComment(`${name} was skipped: ${skipReason}`))
  }
  const needsOsImport = servers.some(({ settings }) =>
    settings.some(({ code }) => code !== undefined),
  )
  if (needsOsImport) lines.push('', "import { availableParallelism } from 'node:os'")
  const [firstServer, secondServer] = servers
  if (firstServer === undefined) return `${lines.join('\n')}\n`
  lines.push('')
  if (secondServer === undefined)
    lines.push('export default {', ...serverLines(firstServer, '  '), '}')
  else {
    lines.push('export default [')
    for (const server of servers) lines.push('  {', ...serverLines(server, '    '), '  },')
    lines.push(']')
  }
  return `${lines.join('\n')}\n`
}

/** Formats a one-line comment, collapsing any line breaks in values from pm2. */
function formatComment(text: string): string {
  return `// ${text.replaceAll(/\s+/g, ' ')}`
}

function serverLines({ settings, notes }: MigratedApp, indent: string): string[] {
  return [
    ...settings.map((setting) => `${indent}${setting.option}: ${formatSetting(setting, indent)},`),
    ...[...notes].map(([note, fields]) => indent + formatComment(`${fields.join(', ')}: ${note}`)),
  ]
}

function formatSetting({ option, value, code }: OptionSetting, indent: string): string {
  if (code !== undefined) return code
  const oneLineLiteral = formatLiteral(value, ' ', '')
  if (indent.length + option.length + oneLineLiteral.length + 3 <= maxLineLength)
    return oneLineLiteral
  return formatLiteral(value, `\n${indent}  `, `,\n${indent}`)
}

/**
 * Formats a value as a JavaScript literal. `separator` precedes each element of an array or object,
 * and `suffix` follows the last.
 */
function formatLiteral(value: unknown, separator: string, suffix: string): string {
  if (typeof value === 'string') {
    const json = JSON.stringify(value)
    return /['\\]/.test(json) ? json : `'${json.slice(1, -1)}'`
  }
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) {
    const parts = value.map((part) => formatLiteral(part, '', ''))
    return suffix === ''
      ? `[${parts.join(', ')}]`
      : `[${separator}${parts.join(`,${separator}`)}${suffix}]`
  }
  const parts = Object.entries(value).map(
    ([name, part]) =>
      `${/^[a-z_$][\w$]*$/i.test(name) ? name : formatLiteral(name, '', '')}: ${formatLiteral(part, '', '')}`,
  )
  return `{${separator}${parts.join(`,${separator}`)}${suffix === '' ? ' ' : suffix}}`
}
