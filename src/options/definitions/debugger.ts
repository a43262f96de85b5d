/** Options that give kids a debugger. */

import {
  type CrossOptionRule,
  nodeKidsOnlyConflict,
  type OptionDefinitions,
} from '../option-definition.js'
import { type OptionKind, throwInvalidValue } from '../option-kinds.js'

/** The address of a kid's debugger. An IPv6 host is in brackets: `[::1]`. */
export interface DebuggerAddress {
  readonly host: string
  readonly port: number
}

/**
 * Parses a debugger address with the syntax and port range of Node's --inspect. Undefined means
 * off.
 */
const debuggerAddressKind: OptionKind<'on' | 'off' | number | string, DebuggerAddress | undefined> =
  {
    placeholder: '[HOST:PORT]',
    canBeOff: true,
    parse(input, label) {
      if (input === 'off') return undefined
      if (input === 'on') return { host: '127.0.0.1', port: 9_229 }
      const isTextOrNumber = typeof input === 'string' || typeof input === 'number'
      const [, host = '127.0.0.1', digits] =
        /^(?:([\w.-]+|\[[\da-f:.]+\]):)?(\d{4,5})$/i.exec(isTextOrNumber ? `${input}` : '') ?? []
      const port = Number(digits)
      if (port >= 1_024 && port <= 65_535) return { host, port }
      const expected = 'on, off, a port from 1024 to 65535, or HOST:PORT with such a port'
      return throwInvalidValue(label, expected, input)
    },
    format: ({ host, port }) => `${host}:${port}`,
  }

export const debuggerOptionDefinitions = {
  inspectKids: {
    kind: debuggerAddressKind,
    default: 'off',
    description:
      'Open a debugger in each Node.js kid, on consecutive ports starting at the given address or at 127.0.0.1:9229.',
    consumers: ['parent'],
    excludes: nodeKidsOnlyConflict,
    isIgnoredByCheck: true,
  },
  inspectBrk: {
    kind: debuggerAddressKind,
    default: 'off',
    description:
      'Run only one kid, which waits for a debugger at the given address or at 127.0.0.1:9229, and pauses at the first line, as with node --inspect-brk.',
    consumers: ['parent'],
    excludes: [
      ...nodeKidsOnlyConflict,
      { options: ['inspectKids'], reason: 'each opens the debugger' },
    ],
    isIgnoredByCheck: true,
  },
} satisfies OptionDefinitions

export const debuggerOptionRules: readonly CrossOptionRule[] = [
  {
    options: ['inspectBrk'],
    description: 'only with one kid: every kid would wait for a debugger of its own',
    findViolation: ({ inspectBrk }, { maxKids }) =>
      inspectBrk !== undefined && maxKids > 1
        ? `inspectBrk requires kids 1, not ${maxKids}: every kid would wait for a debugger of its own`
        : undefined,
  },
  {
    options: ['inspectKids'],
    description: 'must leave a port for each of `maxKids`: 65535 is the last',
    findViolation({ inspectKids }, { maxKids }) {
      const port = (inspectKids as DebuggerAddress | undefined)?.port ?? 0
      return port + maxKids - 1 > 65_535
        ? `inspectKids (from port ${port}) must leave a port for each of ${maxKids} kids: 65535 is the last`
        : undefined
    },
  },
]
