/** Options for the access log. */

import type { CrossOptionRule, OptionDefinitions } from '../option-definition.js'
import {
  choiceKind,
  type OptionKind,
  pathKind,
  sizeOrOffKind,
  throwInvalidValue,
} from '../option-kinds.js'
import { stdoutPaths } from './log-files.js'

/** A file, or `-` for stdout. */
const accessLogTargetKind: OptionKind<string, string | undefined> = {
  placeholder: 'FILE|-|off',
  canBeOff: true,
  isPath: true,
  pathKeywords: ['-', 'off'],
  parse(input, label) {
    if (input === 'off') return undefined
    return stdoutPaths.includes(input)
      ? '-'
      : pathKind('FILE', 'a file, - or off').parse(input, label)
  },
  format: (value) => (value === '-' ? value : JSON.stringify(value)),
}

/** A list of URL paths. */
const requestPathsKind: OptionKind<string | readonly string[], readonly string[]> = {
  placeholder: 'PATH',
  isList: true,
  parse(input, label) {
    const inputs: unknown[] = Array.isArray(input) ? input : [input]
    return inputs.map((item) =>
      typeof item === 'string' && /^\/[^\s?#]*$/.test(item)
        ? item
        : throwInvalidValue(label, 'request paths such as /healthz, without a query string', item),
    )
  },
  format: (value) => (value.length === 0 ? 'none' : value.join(', ')),
}

export const accessLogOptionDefinitions = {
  accessLog: {
    kind: accessLogTargetKind,
    default: 'off',
    description:
      'The file that gets one line for each completed request. Use - for standard output.',
    consumers: ['parent', 'kid'],
    changeRequires: 'restart',
    excludes: [
      { options: ['blocking'], reason: 'a blocking handler writes directly to the connection' },
      {
        options: ['program', 'kid', 'server'],
        reason: 'preforkd cannot see the requests of external programs',
      },
    ],
    createsAtPath: 'file',
    isIgnoredByCheck: true,
  },
  accessLogFormat: {
    kind: choiceKind(['combined', 'json']),
    default: 'combined',
    description:
      "The format of the access log: Apache's combined format with the duration, the kid and the request number appended (combined), or JSON (json).",
    consumers: ['kid'],
    requiredOptions: { options: { accessLog: 'any' }, reason: 'the access log is off without it' },
    isIgnoredByCheck: true,
  },
  accessLogMaxSize: {
    kind: sizeOrOffKind,
    default: 'off',
    autoDescription: 'off, but 10MB if --daemon chooses the file',
    description:
      'Rotate the access log when it reaches this size: `accessLog` is renamed to FILE.1, and a new file begins. With --daemon, --access-log - writes to a file that preforkd chooses, instead of to standard output. Only that file is rotated by default.',
    consumers: ['parent'],
    changeRequires: 'restart',
    requiredOptions: { options: { accessLog: 'any' }, reason: 'the access log is off without it' },
    isIgnoredByCheck: true,
  },
  accessLogExclude: {
    kind: requestPathsKind,
    default: [],
    description:
      'Request path to omit from the access log, such as /healthz. Failed requests (status 400 or higher) are still logged.',
    consumers: ['kid'],
    requiredOptions: { options: { accessLog: 'any' }, reason: 'the access log is off without it' },
    isIgnoredByCheck: true,
  },
} satisfies OptionDefinitions

export const accessLogOptionRules: readonly CrossOptionRule[] = [
  {
    options: ['accessLog'],
    description:
      'with `handler`, only for `protocol` "http" or "scgi": plain connections have no requests',
    findViolation: ({ accessLog, handler, protocol = 'tcp' }) =>
      accessLog !== undefined && handler !== undefined && protocol === 'tcp'
        ? 'accessLog requires protocol "http" or "scgi", or app: plain connections have no requests'
        : undefined,
  },
]
