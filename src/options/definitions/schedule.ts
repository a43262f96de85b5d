/** Options for a job that runs on a schedule. */

import { firstLineOfError, UsageError } from '../../common/errors.js'
import { parseCron } from '../cron.js'
import { hasClients, type ListenAddress } from '../listen-address.js'
import type { CrossOptionRule, OptionDefinitions } from '../option-definition.js'
import { describeValue, type OptionKind, throwInvalidValue } from '../option-kinds.js'

const expectedCronText = "a cron expression, such as '0 3 * * *'"

const cronKind: OptionKind<string, string | undefined> = {
  placeholder: 'CRON',
  canBeOff: true,
  parse(input, label) {
    if (input === 'off') return undefined
    // croner would take text with a colon for a single date.
    if (typeof input !== 'string' || !/^[\w\s*?,/#@+-]{1,1000}$/.test(input)) {
      return throwInvalidValue(label, expectedCronText, input)
    }
    const expression = input.trim().replaceAll(/\s+/g, ' ')
    const problem = findCronProblem(expression)
    if (problem === undefined) return expression
    throw new UsageError(
      `${label} must be ${expectedCronText}, not ${describeValue(expression)}: ${problem}`,
    )
  },
  format: (value) => value,
}

function findCronProblem(expression: string): string | undefined {
  try {
    // From 1970, so that a server whose last year has passed still starts.
    return parseCron(expression, 'UTC')(0) === undefined ? 'there is no such date' : undefined
  } catch (error) {
    return firstLineOfError(error).replace(/^Cron\w+: |\.$/g, '')
  }
}

const timeZoneKind: OptionKind<string, string> = {
  placeholder: 'ZONE',
  parse(input, label) {
    if (typeof input === 'string' && isTimeZone(input)) return input
    return throwInvalidValue(label, 'a time zone, such as Europe/Berlin or UTC', input)
  },
  format: (value) => value,
}

function isTimeZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone })
    return true
  } catch {
    return false
  }
}

export const scheduleOptionDefinitions = {
  schedule: {
    kind: cronKind,
    default: 'off',
    description:
      "Run the app as a job at these times, such as '0 3 * * *' for 03:00 every day. Runs never overlap.",
    consumers: ['parent', 'kid'],
    excludes: [
      { options: ['retryStart'], reason: 'a failed run is not repeated before its next time' },
      { options: ['waitReady'], reason: 'nothing waits for a run to be ready' },
    ],
  },
  timeZone: {
    kind: timeZoneKind,
    defaultDescription: "the parent's local time",
    description: 'The time zone for the times in schedule, such as Europe/Berlin.',
    consumers: ['parent'],
    requiredOptions: {
      options: { schedule: 'any' },
      reason: "for the app's own time zone, set TZ in env",
    },
  },
} satisfies OptionDefinitions

export const scheduleRule: CrossOptionRule = {
  options: ['schedule'],
  description: 'only with `listen` "off", and one kid: each run is one process without clients',
  findViolation({ schedule, autoRestart, listen = [] }, { fixed, maxKids }) {
    if (schedule === undefined) return undefined
    if (hasClients({ listen: listen as readonly ListenAddress[] })) {
      return 'schedule requires listen "off", because a job has no clients; to restart a server at set times, run preforkd reload from cron'
    }
    if (autoRestart === 'always')
      return 'schedule and autoRestart "always" cannot be combined: a run is not repeated before its next time'
    return fixed && maxKids === 1
      ? undefined
      : `schedule and kids (${maxKids}) cannot be combined: each run is one process`
  },
}
