/** Translates `cron_restart`: to `schedule` for a job, and to a crontab line for a restart. */

import { absolutePath, toLogicalPath } from '../../common/directory.js'
import { distFilePath } from '../../common/package.js'
import { withoutPnpmVersion } from '../../common/pnpm-paths.js'
import { resolvePreforkdCommand } from '../../system/processes/preforkd-command.js'
import type { ConfigBuilder } from './config-builder.js'

const cronFieldName = 'cron_restart'

/** Returns whether the schedule is valid. `script` is named in a comment on its line. */
export function addSchedule(builder: ConfigBuilder, input: unknown, script: string): boolean {
  const fields = readCronFields(builder, input)
  if (!builder.validateOrAddTodo('schedule', fields.join(' '), cronFieldName)) return false
  // `+` asks for both the day of the month and the weekday.
  if (restrictsDayAndWeekday(fields)) fields.push(`+${fields.pop()}`)
  builder.settings.push({ option: 'schedule', value: fields.join(' '), comment: `runs ${script}` })
  builder.addGuess(
    'schedule',
    `a job that ends by itself; pm2 also ran it at each start, for which you can type preforkd start ${builder.name}`,
  )
  return true
}

/** Adds a TODO with the command that reloads the server. */
export function addScheduledRestart(builder: ConfigBuilder, input: unknown): void {
  const fields = readCronFields(builder, input)
  if (!builder.validateOrAddTodo('schedule', fields.join(' '), cronFieldName)) return
  // The PATH of cron has neither Node.js nor preforkd.
  const script = withoutPnpmVersion(toLogicalPath(distFilePath('cli/main.js')), absolutePath('.'))
  const words = [resolvePreforkdCommand().nodePath, script, 'ctl', '--name', builder.name, 'reload']
  const command = words.map(quoteForCrontab).join(' ')
  const schedule = toCrontabSchedule(fields)
  builder.addTodo(
    cronFieldName,
    schedule === undefined
      ? `crontab(5) cannot express ${fields.join(' ')}, so choose a schedule that it can for ${command}`
      : `add this to your crontab: ${schedule} ${command}`,
  )
}

function readCronFields(builder: ConfigBuilder, input: unknown): string[] {
  const text = String(input).trim()
  if (text.includes('?')) {
    builder.addTodo(cronFieldName, 'pm2 replaced ? with the time of its start, but here it means *')
  }
  return translateSteps(text.replaceAll('?', '*').split(/\s+/))
}

/**
 * Spells out `START/STEP` as pm2's scheduler (croner 4) reads it. It counts days and months from 0
 * there, so the months `1/3` begin with February. Its weekdays run up to 7, a second Sunday.
 */
function translateSteps(fields: readonly string[]): string[] {
  const dateFields = [
    { offset: 1, max: 31 },
    { offset: 1, max: 12 },
    { offset: 0, max: 7 },
  ]
  return fields.map((text, index) => {
    const field = fields.length <= 6 ? dateFields[index - fields.length + 3] : undefined
    const [, start, step] = /^(\d+)\/(\d+)$/.exec(replaceNames(text)) ?? []
    if (field === undefined || start === undefined) return text
    return `${Number(start) + field.offset}-${field.max}/${step}`
  })
}

/** pm2 then runs only on days that match both fields, but cron on those that match either. */
function restrictsDayAndWeekday(fields: readonly string[]): boolean {
  return fields.length >= 5 && fields.at(-3) !== '*' && fields.at(-1) !== '*'
}

const monthNames = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')
const weekdayNames = 'sun mon tue wed thu fri sat'.split(' ')

function replaceNames(field: string): string {
  return field
    .toLowerCase()
    .replace(/-sun\b/g, '-7')
    .replace(/[a-z]+/g, (name) => {
      if (monthNames.includes(name)) return String(monthNames.indexOf(name) + 1)
      return weekdayNames.includes(name) ? String(weekdayNames.indexOf(name)) : name
    })
}

/** One item of a list in a field of crontab(5). Only `*` and ranges take a step. */
const crontabItemPattern = /^(\d+|(\*|\d+-\d+)(\/\d+)?)$/

/** Returns undefined unless cron would run it at exactly the times at which pm2 did. */
function toCrontabSchedule(pm2Fields: readonly string[]): string | undefined {
  const [first = ''] = pm2Fields
  if (first.startsWith('@')) return first.toLowerCase()
  // A sixth field at the start is for seconds.
  const fields = pm2Fields.slice(pm2Fields.length === 6 && /^0+$/.test(first) ? 1 : 0)
  // Not every cron accepts names in ranges and lists.
  const numeric = fields.map(replaceNames)
  const isPlain = numeric
    .flatMap((text) => text.split(','))
    .every((item) => crontabItemPattern.test(item))
  return fields.length === 5 && isPlain && !restrictsDayAndWeekday(fields)
    ? numeric.join(' ')
    : undefined
}

/**
 * Quotes a word for the shell. cron ends the command at a `%` without a backslash, and some crons
 * also remove a backslash before another one, so each backslash is followed by a quote.
 */
function quoteForCrontab(word: string): string {
  if (/^[\w./@+-]+$/.test(word)) return word
  const escapes: Record<string, string> = { "'": "'\\''", '%': '\\%', '\\': "\\''" }
  return `'${word.replace(/['%\\]/g, (character) => escapes[character] as string)}'`
}
