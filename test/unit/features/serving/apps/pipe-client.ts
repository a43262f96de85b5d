/** The kid's ends of a pair of request pipes, within the test's own process. */

import { fstatSync } from 'node:fs'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { duplicateFd } from '../../../../../src/features/serving/apps/unit/system/worker-sockets.js'
import type { KidResource } from '../../../../../src/parent/kids/spawn/kid-resource.js'
import { close, write } from '../../../../../src/system/descriptors.js'
import { withTimeout } from '../../../../support/harness/processes.js'

/** Check this synchronously after a close, before the number can be reused. */
export function isOpen(fd: number): boolean {
  try {
    return fstatSync(fd) !== undefined
  } catch {
    return false
  }
}

/** Inherits the first two of `fds` as a spawned kid would, and starts the part. */
export function connectKid(t: Test, part: KidResource, fds = part.unnamedFds ?? []) {
  const [requestFd, replyFd] = fds.slice(0, 2).map(duplicateFd) as [number, number]
  const input = new Socket({ fd: replyFd, writable: false })
  const lines = createInterface({ input })[Symbol.asyncIterator]()
  part.start?.()
  t.teardown(() => {
    part.onReaped?.()
    input.destroy()
    close(requestFd)
  })
  const send = (data: string | Buffer) => write(requestFd, Buffer.from(data))
  /** Resolves with undefined if the parent has closed the pipe. */
  const nextReply = async () => {
    const { value } = await withTimeout(lines.next(), 'a reply')
    return value && JSON.parse(value)
  }
  return {
    send,
    nextReply,
    ask(line: string) {
      send(`${line}\n`)
      return nextReply()
    },
  }
}
