/** Options for the access log. */

import { choice, type Kind, path, refuse } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'
import { standardOutput } from '../logs/options.js'

/** A file, or `-` for stdout. */
const accessPlace: Kind<string, string | undefined> = {
  placeholder: 'FILE|-|off',
  hasOff: true,
  isPath: true,
  words: ['-', 'off'],
  read(given, called) {
    if (given === 'off') return undefined
    return standardOutput.includes(given)
      ? '-'
      : path('FILE', 'a file, - or off').read(given, called)
  },
  write: (value) => (value === '-' ? value : JSON.stringify(value)),
}

/** A list of URL paths. */
const requestPaths: Kind<string | readonly string[], readonly string[]> = {
  placeholder: 'PATH',
  isList: true,
  read(given, called) {
    const all: unknown[] = Array.isArray(given) ? given : [given]
    return all.map((one) =>
      typeof one === 'string' && /^\/[^\s?#]*$/.test(one)
        ? one
        : refuse(called, 'request paths such as /healthz, without a query string', one),
    )
  },
  write: (value) => (value.length === 0 ? 'none' : value.join(', ')),
}

export const accessRows = {
  accessLog: {
    kind: accessPlace,
    default: 'off',
    meaning: 'File that gets one line per completed request; - for standard output.',
    readers: ['parent', 'kid'],
    change: 'restart',
    excludes: [
      { options: ['blocking'], why: 'a blocking handler writes directly to the connection' },
      {
        options: ['program', 'kid', 'server'],
        why: 'preforkd cannot see the requests of external programs',
      },
    ],
    makes: 'file',
    isForServing: true,
  },
  accessLogFormat: {
    kind: choice(['combined', 'json']),
    default: 'combined',
    meaning:
      'Access log format: Apache combined, followed by duration, kid and request number, or JSON.',
    readers: ['kid'],
    needs: { options: { accessLog: 'any' }, why: 'the access log is off without it' },
    isForServing: true,
  },
  accessLogExclude: {
    kind: requestPaths,
    default: [],
    meaning:
      'Request path to omit from the access log, such as /healthz. Failed requests (status 400 or higher) are still logged.',
    readers: ['kid'],
    needs: { options: { accessLog: 'any' }, why: 'the access log is off without it' },
    isForServing: true,
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof accessRows> {}
}

addOptions(accessRows, 'logFile', [
  {
    options: ['accessLog'],
    rule: 'with `handler`, only for `protocol` "http" or "scgi": plain connections have no requests',
    broken: ({ accessLog, handler, protocol = 'tcp' }) =>
      accessLog !== undefined && handler !== undefined && protocol === 'tcp'
        ? 'accessLog requires protocol "http" or "scgi", or app: plain connections have no requests'
        : undefined,
  },
])

declare module '../../protocol/kid-settings.js' {
  interface KidSettings {
    /** The descriptor of the access log pipe. */
    readonly accessFd?: number
  }
}
