/** Options for programs that call `listen()` themselves. */

import { choiceKind, type Kind, rejectValue } from '../../options/kinds.js'
import { addOptions, type Of, type Options } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

const argumentList: Kind<readonly string[], readonly string[]> = {
  placeholder: 'WORD',
  isList: true,
  read(input, optionName) {
    const isWord = (word: unknown) => typeof word === 'string' && !word.includes('\0')
    if (Array.isArray(input) && input.every(isWord)) return [...input]
    return rejectValue(optionName, 'a list of strings', input)
  },
  write: (value) => (value.length === 0 ? 'none' : JSON.stringify(value)),
}

export const programOptionDefinitions = {
  appArgs: {
    kind: argumentList,
    default: [],
    meaning: 'An argument to pass to app.',
    readers: ['parent'],
    needs: { options: { app: 'any' }, why: 'only app takes arguments' },
  },
  waitReady: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    meaning:
      "Whether a kid counts as up only after app has called process.send('ready'), as with pm2.",
    readers: ['parent', 'kid'],
    needs: { options: { app: 'any' }, why: 'a handler module uses setup instead' },
  },
  waitForWork: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    meaning:
      'Whether a draining kid waits for the I/O, child processes and timers that app still has pending after its responses.',
    readers: ['kid'],
    needs: { options: { app: 'any' }, why: 'a handler module uses teardown instead' },
  },
  clusterPrimary: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    meaning:
      "Whether the first kid of the program given as app is the primary of node:cluster, and may fork. With off every kid is a cluster worker, as with pm2, and the pool is preforkd's own.",
    readers: ['parent'],
    needs: { options: { app: 'any' }, why: 'no other kid sees a cluster' },
  },
} satisfies Rows

/** Whether the first kid is the primary. That needs `messages`, to reach the other kids. */
export function hasPrimary({ serves, clusterPrimary, messages }: Options): boolean {
  return serves.kind === 'app' && clusterPrimary === 'on' && messages === 'on'
}

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof programOptionDefinitions> {}
}

addOptions(programOptionDefinitions, 'app')

declare module '../../protocol/kid-settings.js' {
  interface KidSettings {
    /**
     * Set in a reload: how long the kid waits for its program to listen on the old kids' ports
     * before it reports ready.
     */
    readonly portWaitMs?: number | undefined
    /** Set for a primary under `--check`, whose listeners get no clients. */
    readonly isTrial?: boolean
    /** Set if the program chooses its own addresses. See listen-requests.ts. */
    readonly places?: {
      /** The descriptors for the kid's requests and the parent's replies. */
      readonly pipes: readonly [number, number]
      /** Descriptors of unbound sockets that may become listeners later, by socket id. */
      readonly spares: Readonly<Record<number, number>>
      /** The listeners that the program is expected to claim, by number. */
      readonly usual: readonly number[]
      /** How many of the first listeners come from socket activation. */
      readonly handed: number
      /** Whether the parent understands the request `free`. Older parents get `close` instead. */
      readonly knowsFree?: boolean
    }
  }
}
