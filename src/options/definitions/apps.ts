/** Options for apps that call `listen()` themselves. */

import type { OptionDefinitions } from '../option-definition.js'
import {
  choiceKind,
  type OptionKind,
  switchOrDurationKind,
  throwInvalidValue,
  toWordList,
} from '../option-kinds.js'

const argumentListKind: OptionKind<string | readonly string[], readonly string[]> = {
  placeholder: 'WORD',
  isList: true,
  parse(value, optionName) {
    const input = toWordList(value)
    const isWord = (word: unknown) => typeof word === 'string' && !word.includes('\0')
    if (Array.isArray(input) && input.every(isWord)) return [...input]
    return throwInvalidValue(optionName, 'a list of strings', input)
  },
  format: (value) => (value.length === 0 ? 'none' : JSON.stringify(value)),
}

export const appOptionDefinitions = {
  appArgs: {
    kind: argumentListKind,
    default: [],
    description: 'A command-line argument to pass to the app.',
    consumers: ['parent'],
    requiredOptions: { options: { app: 'any' }, reason: 'only app takes arguments, so use env' },
  },
  waitReady: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      "Whether a kid counts as ready only after the app has called process.send('ready'), as with pm2.",
    consumers: ['parent', 'kid'],
    requiredOptions: { options: { app: 'any' }, reason: 'a handler module uses setup instead' },
  },
  waitForWork: {
    kind: switchOrDurationKind,
    default: 'on',
    description:
      'Whether a kid that is shutting down waits for the I/O, child processes and timers that an app or a handler still has pending after its responses. By default, this work can delay a SIGTERM listener or teardown by up to 3 s in a stop, and by up to half of leaveTimeout in a reload. A duration replaces both limits.',
    consumers: ['kid'],
    requiredOptions: {
      options: { app: 'any' },
      alternative: 'handler',
      reason: 'preforkd cannot see the work of another program',
    },
  },
  stopSignal: {
    kind: choiceKind(['SIGTERM', 'SIGINT']),
    default: 'SIGTERM',
    description:
      "The signal whose listeners a kid calls to shut down the app. A stop by SIGINT calls those for SIGINT. If the app has none for that signal, the other signal's stand in.",
    consumers: ['kid'],
    requiredOptions: { options: { app: 'any' }, reason: 'a handler module uses teardown instead' },
  },
  clusterPrimary: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'Whether the first kid of an app is the primary of node:cluster, so that the app can call cluster.fork(). With off, every kid is a cluster worker, as with pm2, and preforkd decides how many there are.',
    consumers: ['parent'],
    requiredOptions: { options: { app: 'any' }, reason: 'no other kid sees a cluster' },
  },
} satisfies OptionDefinitions
