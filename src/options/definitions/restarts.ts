/** Options for what happens when kids fail to start, or exit by themselves. */

import type { CrossOptionRule, OptionDefinitions } from '../option-definition.js'
import { choiceKind, delayKind, durationOrOffKind } from '../option-kinds.js'

export const restartOptionDefinitions = {
  retryStart: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    autoDescription: 'off, but on with watch',
    description:
      'Whether to keep retrying if no kid comes up at startup, instead of exiting. The pauses grow from 1 s to 30 s.',
    consumers: ['parent'],
    excludes: [{ options: ['autoRestart'], reason: 'a retry would restart a kid that has exited' }],
  },
  retryDelay: {
    kind: durationOrOffKind,
    default: 'off',
    autoDescription: 'off, but watch waits for a change',
    description: 'A fixed pause between the attempts of retryStart, instead of the growing one.',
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
      'Whether a kid that exits or crashes is replaced. With off, the server stops after its last kid, as a one-off job needs. With always, no app is taken for such a job, and restartDelay also follows exit code 0.',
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
