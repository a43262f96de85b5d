/**
 * Parses the environment variables through which systemd, upstart or Server::Starter pass sockets.
 * Used once, at startup.
 */

import { UsageError } from '../../../../common/errors.js'
import { MAX_FD } from '../../../../options/listen-address.js'

/** An inherited descriptor that the environment declares as a listener. Not validated yet. */
export interface InheritedSocket {
  readonly fd: number
  /** The socket's name; '' if it has none. */
  readonly name: string
  /** Where it was named: an environment variable, or an address in the options. */
  readonly declaredBy: string
}

/**
 * No server needs more sockets, so a larger number is a mistake. Each socket also costs every kid a
 * descriptor.
 */
const maxSockets = 1024
/** Enough characters for `maxSockets` sockets with the longest names. */
const maxValueLength = 300 * maxSockets
/** The first descriptor of LISTEN_FDS (SD_LISTEN_FDS_START). */
const firstSocketFd = 3
/** The name that systemd gives to an unnamed socket. */
const unnamedSocketName = 'unknown'

const PID_PATTERN = /^\d{1,10}$/
/** The socket names that systemd allows. An empty name means unnamed. */
const FD_NAME_PATTERN = /^[ -9;-~]{0,255}$/
/**
 * Variables that list descriptors. A path may contain `=` too, so the last `=` is the separator.
 */
const fdListVariables = [
  {
    source: 'UPSTART_FDS',
    separator: ' ',
    form: /^(?<fd>\d{1,7})$/,
    must: `have descriptors from 0 to ${MAX_FD}, separated by spaces`,
  },
  {
    source: 'SERVER_STARTER_PORT',
    separator: ';',
    form: /^(?<name>[ -~]{1,255})=(?<fd>\d{1,7})$/,
    must: 'have ADDRESS=DESCRIPTOR for each socket, separated by semicolons',
  },
] as const

/** All socket activation variables. Some are not used here, but they would mislead a kid. */
const activationVariables = [
  'LISTEN_FDS',
  'LISTEN_PID',
  'LISTEN_PIDFDID',
  'LISTEN_FDNAMES',
  'UPSTART_FDS',
  'SERVER_STARTER_PORT',
]

/**
 * Returns the inherited sockets and deletes their variables from `env`, so that kids do not think
 * they are meant for them.
 *
 * LISTEN_FDS applies only if LISTEN_PID equals `pid`. Otherwise it was meant for an ancestor
 * process. No descriptor is touched.
 * @throws UsageError that names the variable and its value; the variables are deleted even then
 */
export function takeInheritedSockets(
  env: NodeJS.ProcessEnv,
  pid: number = process.pid,
): InheritedSocket[] {
  try {
    return parseInheritedSockets(env, pid)
  } finally {
    for (const name of activationVariables) delete env[name]
  }
}

type Environment = Readonly<Record<string, string | undefined>>

/**
 * Returns the sockets that `env` lists, in the order of the variables and their values.
 * @throws UsageError
 */
export function parseInheritedSockets(env: Environment, pid: number): InheritedSocket[] {
  const sockets = [
    ...parseSystemdSockets(env, pid),
    ...fdListVariables.flatMap((list) => parseFdList(env, list)),
  ]
  const socketsByFd = new Map<number, InheritedSocket>()
  for (const socket of sockets) {
    const first = socketsByFd.get(socket.fd)
    if (first !== undefined) {
      const where =
        first.declaredBy === socket.declaredBy
          ? `twice in ${socket.declaredBy}`
          : `both in ${first.declaredBy} and in ${socket.declaredBy}`
      throw new UsageError(`descriptor ${socket.fd} is listed ${where}: pass each socket only once`)
    }
    socketsByFd.set(socket.fd, socket)
  }
  return sockets
}

function parseSystemdSockets(env: Environment, pid: number): InheritedSocket[] {
  const listenPid = readVariable(env, 'LISTEN_PID')
  if (listenPid === undefined) return []
  if (!PID_PATTERN.test(listenPid)) throwInvalidVariable('LISTEN_PID', 'be a process ID', listenPid)
  if (Number(listenPid) !== pid) return []
  const text = readVariable(env, 'LISTEN_FDS')
  if (text === undefined) return []
  const count = /^\d{1,4}$/.test(text) ? Number(text) : maxSockets + 1
  if (count > maxSockets)
    throwInvalidVariable('LISTEN_FDS', `be a number from 0 to ${maxSockets}`, text)
  const names = parseFdNames(env, count)
  return Array.from({ length: count }, (_, i) => {
    const name = names[i] ?? ''
    return {
      fd: firstSocketFd + i,
      name: name === unnamedSocketName ? '' : name,
      declaredBy: 'LISTEN_FDS',
    }
  })
}

/** The names in LISTEN_FDNAMES; empty if it is not set. */
function parseFdNames(env: Environment, count: number): string[] {
  const text = readVariable(env, 'LISTEN_FDNAMES')
  if (text === undefined || (text === '' && count === 0)) return []
  const names = text.split(':')
  if (names.length !== count) {
    throwInvalidVariable(
      'LISTEN_FDNAMES',
      `have as many names as LISTEN_FDS has sockets, ${count}`,
      text,
    )
  }
  if (!names.every((name) => FD_NAME_PATTERN.test(name))) {
    throwInvalidVariable(
      'LISTEN_FDNAMES',
      'have printable ASCII names of at most 255 characters',
      text,
    )
  }
  return names
}

function parseFdList(
  env: Environment,
  { source: declaredBy, separator, form, must }: (typeof fdListVariables)[number],
): InheritedSocket[] {
  const text = readVariable(env, declaredBy) ?? ''
  // Allow a trailing separator.
  const parts = text.split(separator).filter((part) => part !== '')
  if (parts.length > maxSockets)
    throwInvalidVariable(declaredBy, `have at most ${maxSockets} sockets`, text)
  return parts.map((part) => {
    const { name = '', fd = MAX_FD + 1 } = form.exec(part)?.groups ?? {}
    if (Number(fd) > MAX_FD) throwInvalidVariable(declaredBy, must, text)
    return { fd: Number(fd), name, declaredBy }
  })
}

function readVariable(env: Environment, name: string): string | undefined {
  const text = env[name]
  if (text !== undefined && text.length > maxValueLength) {
    throwInvalidVariable(name, `have at most ${maxValueLength} characters`, text)
  }
  return text
}

function throwInvalidVariable(name: string, must: string, text: string): never {
  const shownText = text.length > 80 ? `${text.slice(0, 80)}...` : text
  throw new UsageError(`${name} must ${must}, not ${JSON.stringify(shownText)}`)
}
