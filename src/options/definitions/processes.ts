/** Options for the kid processes: user, environment and Node.js flags. */

import { UsageError } from '../../common/errors.js'
import { isVariableTooLarge } from '../../common/variable-size.js'
import { validateNodeFlags } from '../node-flags.js'
import { nodeKidsOnlyConflict, type OptionDefinitions } from '../option-definition.js'
import {
  accountKind,
  choiceKind,
  labelForPart,
  type OptionKind,
  pathKind,
  pathListKind,
  textKind,
  throwInvalidValue,
  toWordList,
} from '../option-kinds.js'

const nodeFlagsKind: OptionKind<string | readonly string[], readonly string[]> = {
  placeholder: 'FLAG',
  isList: true,
  parse(value, label) {
    const input = toWordList(value)
    if (!Array.isArray(input)) return throwInvalidValue(label, 'a list of Node.js flags', input)
    for (const [at, word] of input.entries()) {
      if (typeof word === 'string' && word.trim() !== '' && !word.includes('\0')) continue
      throwInvalidValue(labelForPart(label, at), 'a Node.js flag or its value', word)
    }
    validateNodeFlags(input, label)
    return [...input]
  },
  format: (value) => (value.length === 0 ? 'none' : JSON.stringify(value)),
}

/** A umask. A string is read as octal. */
const umaskKind: OptionKind<string | number, number> = {
  placeholder: 'MODE',
  parse(input, label) {
    // The usual masks, without the zero that JSON and modules forbid. Decimal 77 is 0o115, which
    // lets everybody write to new files.
    if (input === 22 || input === 27 || input === 77)
      return throwInvalidValue(label, `written in octal, as '0${input}'`, input)
    const isText = typeof input === 'string' && /^0?[0-7]{1,3}$/.test(input)
    const mode = isText ? Number.parseInt(input, 8) : input
    if (typeof mode === 'number' && Number.isInteger(mode) && mode >= 0 && mode <= 0o777) {
      return mode
    }
    return throwInvalidValue(
      label,
      'an octal string such as 027, or a number from 0 to 0o777',
      input,
    )
  },
  format: (value) => value.toString(8).padStart(3, '0'),
}

type EnvironmentVariables = Readonly<Record<string, string>>

/** Environment variables that the parent sets for each kid, or reads itself. */
export const reservedEnvPattern = /^(PREFORKD_|LISTEN_(FDS|FDNAMES|PID)$)/

/** The parent deletes some reserved variables, but a cached module may have copied them before. */
const envAtStart: NodeJS.ProcessEnv = { ...process.env }

/**
 * Environment variables for kids. A reserved name is rejected, but only ignored if it has this
 * process's own value, as in `{ ...process.env }`.
 */
/** The input has the type of `process.env`, so that it can be passed. */
const envKind: OptionKind<Partial<EnvironmentVariables>, EnvironmentVariables> = {
  placeholder: undefined,
  parse(input, label) {
    if (typeof input !== 'object' || input === null || Array.isArray(input)) {
      return throwInvalidValue(label, 'an object with string values', input)
    }
    const variables: Record<string, string> = { ...input }
    for (const [name, value] of Object.entries(input)) {
      const partLabel = labelForPart(label, name)
      if (typeof value !== 'string') return throwInvalidValue(partLabel, 'text', value)
      if (!/^[^=\0]+$/.test(name) || value.includes('\0')) {
        throw new UsageError(
          `${partLabel} must be a valid environment variable, without = in its name and without NUL`,
        )
      }
      if (isVariableTooLarge(name, value)) {
        throw new UsageError(
          `${partLabel} has more than 128 KiB, which is the limit for an environment variable: put the value in a file of its own`,
        )
      }
      if (!reservedEnvPattern.test(name)) continue
      if (value !== process.env[name] && value !== envAtStart[name]) {
        throw new UsageError(`${partLabel} is reserved: preforkd sets it for each kid`)
      }
      delete variables[name]
    }
    return variables
  },
  // Show only the names, because the values may be secret.
  format: (value) => JSON.stringify(Object.keys(value)),
}

/** It has no flag, because `--env-file` also sets options, and so is read before them. */
const envFilesKind: ReturnType<typeof pathListKind> = {
  ...pathListKind('an env file'),
  placeholder: undefined,
}

export const processOptionDefinitions = {
  user: {
    kind: accountKind('user'),
    defaultDescription: "the parent's",
    description: 'The user that kids run as: a name or a uid.',
    consumers: ['parent'],
  },
  group: {
    kind: accountKind('group'),
    defaultDescription: 'the primary group of user',
    description: 'The group that kids run as: a name or a gid.',
    consumers: ['parent'],
  },
  seccomp: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'Whether to block the system calls that kids do not need. This applies only on Linux, and only if the user option is set.',
    consumers: ['parent'],
  },
  name: {
    // The name appears in process titles, which have one line and may be cut.
    kind: textKind(
      'NAME',
      '1 to 32 printable characters, with no leading or trailing space',
      /^(?! )[ -~\p{L}\p{M}\p{N}]{1,32}(?<! )$/u,
    ),
    defaultDescription: 'none',
    description: 'The name of the server, shown in process titles and in every log line.',
    consumers: ['parent', 'kid', 'command'],
    changeRequires: 'upgrade',
  },
  nodeArgs: {
    kind: nodeFlagsKind,
    default: [],
    description: 'A Node.js flag for kids, added after the flags that the parent was started with.',
    consumers: ['parent'],
    excludes: nodeKidsOnlyConflict,
  },
  preload: {
    kind: choiceKind(['off', 'on', 'required'], '[off|on|required]'),
    default: 'off',
    description:
      'Whether each kid warms up before it serves clients, using the warm function and the warmRequests that its handler exports. The value required means the same as on. An app cannot use this option.',
    consumers: ['parent', 'kid'],
    excludes: [
      {
        options: ['app', 'program', 'kid', 'server'],
        reason: 'only a handler module can be warmed up',
      },
    ],
  },
  scheduling: {
    kind: choiceKind(['batch', 'normal']),
    default: 'batch',
    description:
      'The CPU scheduling policy on Linux. With batch, the parent and the kids do not preempt a running process when they wake up.',
    consumers: ['kid', 'command'],
    // Kids inherit this from the parent, and a new parent from the old one.
    changeRequires: 'restart',
  },
  umask: {
    kind: umaskKind,
    defaultDescription: "the parent's",
    description: 'File mode creation mask for kids, in octal, such as 027.',
    consumers: ['parent'],
  },
  chdir: {
    kind: pathKind('DIRECTORY', 'a directory'),
    defaultDescription: "the parent's",
    description: 'Working directory of kids.',
    consumers: ['parent'],
  },
  pinRelease: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'Whether symlinks, such as current -> releases/42, are resolved only once per start or reload, so that all kids run the same release. With off, each new kid resolves them again.',
    consumers: ['parent'],
  },
  env: {
    kind: envKind,
    default: {},
    description:
      "Environment variables for kids, added to the parent's; an empty string removes a variable.",
    consumers: ['parent'],
  },
  envFile: {
    kind: envFilesKind,
    description:
      "One or more .env files with variables for kids, read again on each reload. The parent's variables and env take precedence.",
    consumers: ['parent'],
  },
  envFileIfExists: {
    kind: envFilesKind,
    description:
      'Like envFile, but a missing file is ignored. These files are read after those of envFile.',
    consumers: ['parent'],
  },
  killChildren: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      'When a kid exits, crashes or is killed, whether to end the processes that it has started. They get SIGTERM, and SIGKILL 2 s later.',
    consumers: ['parent', 'kid'],
  },
} satisfies OptionDefinitions
