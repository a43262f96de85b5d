/** Options for what happens when kids fail to start, or exit by themselves. */

import type { CrossOptionRule, OptionDefinitions } from '../option-definition.js'
import { choiceKind, delayKind, durationOrOffKind } from '../option-kinds.js'

export const restartOptionDefinitions = {
  retryStart: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    autoDescription: 'off, but on with watch',
    description:
      'Whether to keep trying if no kid starts successfully when the server starts, instead of exiting. The pauses between the attempts grow from 1 s to 30 s.',
    consumers: ['parent'],
    excludes: [{ options: ['autoRestart'], reason: 'a retry would restart a kid that has exited' }],
  },
  retryDelay: {
    kind: durationOrOffKind,
    default: 'off',
    autoDescription: 'off; with watch, the next attempt waits for a file to change',
    description:
      'With retryStart, pause for this long between the attempts, instead of for a growing time.',
    consumers: ['core'],
    requiredOptions: { options: { retryStart: ['on'] }, reason: 'otherwise there are no pauses' },
  },
  restartDelay: {
    kind: delayKind,
    default: 'off',
    description: 'The minimum pause before a crashed kid is replaced. 0 means off.',
    consumers: ['core'],
  },
  autoRestart: {
    kind: choiceKind(['on', 'off', 'always']),
    default: 'on',
    compatibleValues: ['always'],
    description:
      'Whether a kid that exits or crashes is replaced. With off, the server stops when its last kid has exited, which suits a one-off job. With on, preforkd still does not restart a finished script: an app with listen off that has not failed, and has nothing left to do once its top-level code, including any await, has run. With always, it restarts that too, and restartDelay also applies after exit code 0.',
    consumers: ['core', 'kid'],
  },
} satisfies OptionDefinitions

export const autoRestartRule: CrossOptionRule = {
  options: ['autoRestart'],
  description:
    '"off" only with a fixed pool: an autoscaling pool starts kids whenever it needs them',
  findViolation: ({ autoRestart }, { fixed }) =>
    autoRestart === 'off' && !fixed
      ? 'autoRestart "off" requires kids: an autoscaling pool starts kids whenever it needs them'
      : undefined,
}
