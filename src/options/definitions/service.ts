/** Options for a server that runs as a service. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind, pathKind } from '../option-kinds.js'

export const serviceOptionDefinitions = {
  container: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      'Use defaults for a container: log to stdout with severities, stop within 9s, ignore SIGWINCH, and serve a handler on all interfaces.',
    consumers: ['parent'],
    changeRequires: 'restart',
    isIgnoredByCheck: true,
  },
  pidFile: {
    kind: pathKind('FILE', 'a file'),
    defaultDescription: 'none',
    description: 'File that holds the pid of the parent while it runs.',
    consumers: ['command'],
    changeRequires: 'restart',
    createsAtPath: 'file',
    isIgnoredByCheck: true,
  },
  upgrade: {
    kind: choiceKind(['auto', 'on', 'off'], '[auto|on|off]'),
    default: 'auto',
    description:
      'Whether SIGUSR2 may replace the parent with a new one. With auto, it may, unless preforkd runs under a known supervisor that would then start a second server.',
    consumers: ['command'],
  },
} satisfies OptionDefinitions
