/** What a parent writes down for its heir in an upgrade. Reads what other releases write. */

import { fstatSync } from 'node:fs'
import { UsageError } from '../../../errors.js'
import { formatListenAddress, writeNamedAddress } from '../../../options/listen-address.js'
import type { KeyedListener } from '../../../parent/loop/attached.js'
import type { Listener } from '../../../system/sockets/listeners.js'
import { describeDescriptor } from '../../../system/sockets/socket-name.js'

/** The environment variable that lists the listeners for the heir. */
export const variable = 'PREFORKD_BEQUEST'

/** The heir's first inherited descriptor. */
const first = 3

/**
 * The version of all that passes between the two parents: this text, the answer, and the lines of the store. When to raise
 * it is in docs/dev/contributing.md.
 */
const version = 1

interface Testament {
  /** Missing in what the first release writes, which is otherwise the same. */
  readonly version?: number
  /**
   * The inodes of the descriptors, from the first one on. A variable that is forged or out of date has others. In every
   * version, the last of them is the pipe for the answer, so that any release can say what it does not understand.
   */
  readonly inodes?: readonly string[]
  readonly left?: readonly (Listener & Pick<KeyedListener, 'key'>)[]
  /** The number of the heir's first kid, so that none is given twice. Earlier releases begin at 1. */
  readonly firstKid?: number
}

/** What an heir finds. */
interface Inheritance {
  readonly left: readonly KeyedListener[]
  readonly answerFd: number
  /** For what kids share. Missing before the first release. */
  readonly socketFd?: number | undefined
  /** Why this release cannot take it over. Then only the pipe for the answer is known. */
  readonly refusal?: string
  readonly firstKid?: number | undefined
}

/**
 * Returns what to start an heir with: its descriptors from 3 on, and the variable. The last descriptor is the pipe for the
 * heir's answer. The heir gets one more behind it, a socket for all else that is left to it.
 */
export function writeTestament(
  left: readonly KeyedListener[],
  answerFd: number,
  firstKid: number,
): { fds: number[]; env: Record<string, string> } {
  const fds = [...left.map(({ listener }) => listener.fd), answerFd]
  const testament: Testament = {
    version,
    inodes: fds.map(inodeOf),
    left: left.map(({ key, listener }) => ({ key, ...listener })),
    firstKid,
  }
  // Device and inode of a Unix socket's file are bigints, which JSON does not know.
  const text = JSON.stringify(testament, (_, value: unknown) =>
    typeof value === 'bigint' ? { bigint: String(value) } : value,
  )
  return { fds, env: { [variable]: text } }
}

/**
 * Reads what the parent before has written. Anybody can set the variable, so it counts only if this process has the very
 * files that it speaks of. @throws UsageError if it has others
 */
export function readTestament(text: string): Inheritance {
  try {
    const found = JSON.parse(text, (_, value: { bigint?: string } | null) =>
      typeof value === 'object' && value?.bigint !== undefined ? BigInt(value.bigint) : value,
    )
    const testament: Testament = Array.isArray(found) ? { left: found } : found
    const { version: its = 1, inodes, left = [], firstKid } = testament
    const answerFd = first + (inodes === undefined ? left.length : inodes.length - 1)
    if (inodes === undefined ? isOldList(left) : isOurs(inodes)) {
      if (its > version) {
        const refusal = `the running server is a later release, and this one cannot take over its listeners (handover version ${its}, not ${version}): stop it, then start this release`
        return { left: [], answerFd, refusal }
      }
      if (answerFd === first + left.length) {
        const listeners = left.map(({ key, ...listener }, i) => {
          return { key, listener: { ...listener, fd: first + i } }
        })
        return { left: listeners, answerFd, socketFd: inodes && answerFd + 1, firstKid }
      }
    }
  } catch {
    // It is not ours either.
  }
  throw new UsageError(`${variable} is set, but not by preforkd: unset it`)
}

/**
 * Where the parent before listens, as in the option `listen`. Empty if no upgrade has started this process. @throws UsageError
 * as `readTestament` does
 */
export function inheritedAddresses(env: NodeJS.ProcessEnv): readonly string[] {
  const text = env[variable]
  if (text === undefined) return []
  return readTestament(text).left.map(({ listener }) => writeNamedAddress(listener.address))
}

function isOurs(inodes: readonly string[]): boolean {
  return inodes.length > 0 && inodes.every((inode, i) => inode === inodeOf(first + i))
}

/** Before the first release it was a list without inodes, and no socket followed. So the addresses must be the same. */
function isOldList(left: NonNullable<Testament['left']>): boolean {
  const areSame = left.every(
    ({ address }, i) => describeDescriptor(first + i) === formatListenAddress(address),
  )
  return left.length > 0 && areSame && fstatSync(first + left.length).isFIFO()
}

/** The inode of an open file. Throws if there is no such descriptor. */
function inodeOf(fd: number): string {
  return String(fstatSync(fd, { bigint: true }).ino)
}
