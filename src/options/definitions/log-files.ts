/** Options for the log's file, rotation and line format. */

import type { OptionDefinitions } from '../option-definition.js'
import {
  choiceKind,
  integerKind,
  type OptionKind,
  pathKind,
  sizeOrOffKind,
} from '../option-kinds.js'

/** Paths that mean stdout. They are not opened as files, because that often fails. */
export const stdoutPaths: readonly unknown[] = ['-', '/dev/stdout', '/dev/fd/1', '/proc/self/fd/1']

/** How many rotated files are kept by default. */
export const defaultMaxFiles = 5

/** A file, `-` for stdout, or undefined for stderr. */
const logTargetKind: OptionKind<string, string | undefined> = {
  placeholder: 'FILE|-',
  isPath: true,
  pathKeywords: ['-'],
  parse(input, label) {
    if (input === '/dev/stderr') return undefined
    return stdoutPaths.includes(input) ? '-' : pathKind('FILE', 'a file, or -').parse(input, label)
  },
  format: (value) => (value === '-' ? value : JSON.stringify(value)),
}

export const logFileOptionDefinitions = {
  logSeverity: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      'Whether each log line gives its level as a word instead of a number, as Google Cloud, Datadog and Loki expect.',
    consumers: ['parent'],
    changeRequires: 'restart',
    excludedBy: [{ options: ['log'], reason: 'your own logger controls the format' }],
    isIgnoredByCheck: true,
  },
  logFile: {
    kind: logTargetKind,
    defaultDescription: 'standard error',
    description: 'The file to which the log is appended. Use - for standard output.',
    consumers: ['parent'],
    changeRequires: 'restart',
    excludedBy: [{ options: ['log'], reason: 'your own logger controls the destination' }],
    createsAtPath: 'file',
    isIgnoredByCheck: true,
  },
  logMaxSize: {
    kind: sizeOrOffKind,
    default: 'off',
    autoDescription: 'off, but 10MB if --daemon chooses the file',
    description:
      'Rotate the log when it reaches this size: `logFile` is renamed to FILE.1, and a new file begins.',
    consumers: ['parent'],
    changeRequires: 'restart',
  },
  logMaxFiles: {
    kind: integerKind(1, 1_000),
    default: defaultMaxFiles,
    description:
      'How many old files are kept when `logMaxSize` or `accessLogMaxSize` rotates a log. Each log keeps this many.',
    consumers: ['parent'],
    changeRequires: 'restart',
  },
} satisfies OptionDefinitions
