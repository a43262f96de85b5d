/** Options for the kid processes: user, environment and Node.js flags. */

import { UsageError } from '../../errors.js'
import { account, choice, type Kind, partOf, path, refuse, text } from '../kinds.js'
import { checkFlags } from '../node-flags.js'
import { onlyOfNode, type Rows } from '../row.js'

const flags: Kind<readonly string[], readonly string[]> = {
  placeholder: 'FLAG',
  isList: true,
  read(given, called) {
    if (!Array.isArray(given)) return refuse(called, 'a list of Node.js flags', given)
    for (const [at, word] of given.entries()) {
      if (typeof word === 'string' && word.trim() !== '' && !word.includes('\0')) continue
      refuse(partOf(called, at), 'a Node.js flag or its value', word)
    }
    checkFlags(given, called)
    return [...given]
  },
  write: (value) => (value.length === 0 ? 'none' : JSON.stringify(value)),
}

/** A umask. A string is read as octal. */
const permissions: Kind<string | number, number> = {
  placeholder: 'MODE',
  read(given, called) {
    const isText = typeof given === 'string' && /^0?[0-7]{1,3}$/.test(given)
    const mode = isText ? Number.parseInt(given, 8) : given
    if (typeof mode === 'number' && Number.isInteger(mode) && mode >= 0 && mode <= 0o777) {
      return mode
    }
    return refuse(called, 'an octal string such as 027, or a number from 0 to 0o777', given)
  },
  write: (value) => value.toString(8).padStart(3, '0'),
}

type Variables = Readonly<Record<string, string>>

/** Environment variables that the parent sets for each kid, or reads itself. */
export const variablesOfParent = /^(PREFORKD_|LISTEN_(FDS|FDNAMES|PID)$)/

/** Environment variables for kids. Reserved names are rejected. */
const variables: Kind<Variables, Variables> = {
  placeholder: undefined,
  read(given, called) {
    if (typeof given !== 'object' || given === null || Array.isArray(given)) {
      return refuse(called, 'an object with string values', given)
    }
    for (const [name, value] of Object.entries(given)) {
      const part = partOf(called, name)
      if (typeof value !== 'string') return refuse(part, 'text', value)
      if (!/^[^=\0]+$/.test(name) || value.includes('\0')) {
        throw new UsageError(
          `${part} must be a valid environment variable, without = in its name and without NUL`,
        )
      }
      if (variablesOfParent.test(name)) {
        throw new UsageError(`${part} is reserved: preforkd sets it for each kid`)
      }
    }
    return { ...given }
  },
  // Show only the names, because the values may be secret.
  write: (value) => JSON.stringify(Object.keys(value)),
}

export const processRows = {
  user: {
    kind: account('user'),
    usually: "the parent's",
    meaning: 'The user that kids run as: a name or a uid.',
    readers: ['parent'],
  },
  group: {
    kind: account('group'),
    usually: 'the primary group of user',
    meaning: 'The group that kids run as: a name or a gid.',
    readers: ['parent'],
  },
  seccomp: {
    kind: choice(['on', 'off']),
    default: 'on',
    meaning: 'Whether to block system calls that kids do not need, if user is set (Linux).',
    readers: ['parent'],
  },
  name: {
    // The name appears in process titles, which have one line and may be cut.
    kind: text(
      'NAME',
      '1 to 32 printable characters, with no leading or trailing space',
      /^(?! )[ -~\p{L}\p{M}\p{N}]{1,32}(?<! )$/u,
    ),
    usually: 'none',
    meaning: 'The name of the server, shown in process titles and in every log line.',
    readers: ['parent', 'kid', 'command'],
    change: 'upgrade',
  },
  nodeArgs: {
    kind: flags,
    default: [],
    meaning: 'A Node.js flag for kids, added after the flags that the parent was started with.',
    readers: ['parent'],
    excludes: onlyOfNode,
  },
  preload: {
    kind: choice(['off', 'on', 'required'], '[off|on|required]'),
    default: 'off',
    meaning:
      "Whether each kid runs its handler's warm and warmRequests before it is up; required is the same as on.",
    readers: ['parent', 'kid'],
    excludes: [
      {
        options: ['app', 'program', 'kid', 'server'],
        why: 'only a handler module can be warmed up',
      },
    ],
  },
  scheduling: {
    kind: choice(['batch', 'normal']),
    default: 'batch',
    meaning:
      'CPU scheduling policy. With batch, parent and kids do not preempt running processes when they wake up (Linux).',
    readers: ['kid', 'command'],
    // Kids inherit this from the parent, and a new parent from the old one.
    change: 'restart',
  },
  umask: {
    kind: permissions,
    usually: "the parent's",
    meaning: 'File mode creation mask for kids, in octal, such as 027.',
    readers: ['parent'],
  },
  chdir: {
    kind: path('DIRECTORY', 'a directory'),
    usually: "the parent's",
    meaning: 'Working directory of kids.',
    readers: ['parent'],
  },
  pinRelease: {
    kind: choice(['on', 'off']),
    default: 'on',
    meaning:
      'Whether to resolve symlinks once per generation, so that all its kids run the same release; with off, each new kid resolves them again.',
    readers: ['parent'],
  },
  env: {
    kind: variables,
    default: {},
    meaning:
      "Environment variables for kids, added to the parent's; an empty string removes a variable.",
    readers: ['parent'],
  },
} satisfies Rows
