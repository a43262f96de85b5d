/** Options for a server that runs as a service. */

import { choice, path } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

export const serviceRows = {
  pidFile: {
    kind: path('FILE', 'a file'),
    defaultDescription: 'none',
    meaning: 'File that holds the pid of the parent while it runs.',
    readers: ['command'],
    change: 'restart',
    creates: 'file',
    isIgnoredByCheck: true,
  },
  upgrade: {
    kind: choice(['auto', 'on', 'off'], '[auto|on|off]'),
    default: 'auto',
    meaning:
      'Whether USR2 may replace the parent; auto allows it unless a known supervisor would start a second server.',
    readers: ['command'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof serviceRows> {}
}

addOptions(serviceRows, 'chdir')
