/** Options for programs that call `listen()` themselves. */

import { choiceKind, type Kind, rejectValue, switchOrDuration, toWordList } from '../kinds.js'
import type { Rows } from '../row.js'

const argumentList: Kind<string | readonly string[], readonly string[]> = {
  placeholder: 'WORD',
  isList: true,
  read(value, optionName) {
    const input = toWordList(value)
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
    kind: switchOrDuration,
    default: 'on',
    meaning:
      'Whether a draining kid waits for the I/O, child processes and timers that app still has pending after its responses. A duration sets how long they may delay its SIGTERM listener, instead of 3 s in a stop and half of leaveTimeout in a reload.',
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
