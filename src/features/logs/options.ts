/** Options for the log's file and line format. */

import { choice, type Kind, path } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

/** Paths that mean stdout. They are not opened as files, because that often fails. */
export const standardOutput: readonly unknown[] = [
  '-',
  '/dev/stdout',
  '/dev/fd/1',
  '/proc/self/fd/1',
]

/** A file, `-` for stdout, or undefined for stderr. */
const logPlace: Kind<string, string | undefined> = {
  placeholder: 'FILE|-',
  isPath: true,
  words: ['-'],
  read(given, called) {
    if (given === '/dev/stderr') return undefined
    return standardOutput.includes(given) ? '-' : path('FILE', 'a file, or -').read(given, called)
  },
  write: (value) => (value === '-' ? value : JSON.stringify(value)),
}

export const fileRows = {
  logSeverity: {
    kind: choice(['on', 'off']),
    default: 'off',
    meaning:
      'Whether each log line has its level as a word, as Google Cloud, Datadog and Loki expect.',
    readers: ['parent'],
    change: 'restart',
    excludedBy: [{ options: ['log'], why: 'your own logger controls the format' }],
  },
  logFile: {
    kind: logPlace,
    usually: 'standard error',
    meaning: 'File to append the log to; - for standard output.',
    readers: ['parent'],
    change: 'restart',
    excludedBy: [{ options: ['log'], why: 'your own logger controls the destination' }],
    makes: 'file',
    isForServing: true,
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof fileRows> {}
}

addOptions(fileRows, 'logLevel')
