/** `kidOutput: 'inherit'`: gives kids the parent's own stdout, as node:cluster does. */

import { fstatSync } from 'node:fs'
import { isatty } from 'node:tty'
import type { Options } from '../../../options/registry.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { identityOf } from '../../../system/processes/identity.js'
import { makeStdoutNonBlocking } from '../../../system/processes/shared-flags.js'

const stdoutFd = 1

export function shareStdoutWithKids(server: ServerView): ParentFeature {
  const { logFile = '-' } = server.options
  const reportedReasons = new Set<string>()
  let isShared = false
  let { ppid } = process
  // Besides a spawn, the exit of a Node.js process may clear O_NONBLOCK: it restores the flag that
  // it found at its start. Not at each tick, because an app's child process may fail on EAGAIN.
  const restoreFlag = () => (isShared ? makeStdoutNonBlocking() : undefined)
  return {
    checkOptions(options) {
      if (options.kidOutput !== 'inherit' || isatty(stdoutFd)) return []
      const reason = findReasonNotToShare(options, logFile)
      if (reason === undefined || reportedReasons.has(reason)) return []
      reportedReasons.add(reason)
      const message = `the option kidOutput has no effect beyond "raw", because ${reason}`
      return [{ event: 'config.option_ignored', message }]
    },
    createKidResource({ options }) {
      if (options.kidOutput !== 'inherit' || findReasonNotToShare(options, logFile))
        return undefined
      isShared = true
      const settings = () => ({ inheritsStdout: true, redirectedFds: [stdoutFd] })
      return { stdoutFd, settings, start: restoreFlag, onReaped: restoreFlag }
    },
    onTick() {
      if (!isShared || process.ppid === ppid) return
      // The old parent of an upgrade has exited.
      ppid = process.ppid
      restoreFlag()
    },
  }
}

function findReasonNotToShare(options: Options, logFile: string): string | undefined {
  if (logFile !== '-') return 'the log goes to a file'
  // They could truncate the parent's file, or shut down its socket.
  if (identityOf(options)?.differsFromParent) return 'the kids run as another user'
  // Unlike Node.js, most programs lose output on EAGAIN.
  if (!usesBuiltinKid(options.serves))
    return 'the kids run a command, which needs a blocking stdout'
  // This also keeps a terminal from the kids, which could read it or inject input.
  return isFilePipeOrSocket(stdoutFd) ? undefined : 'stdout is not a file, a pipe or a socket'
}

function isFilePipeOrSocket(fd: number): boolean {
  try {
    const stats = fstatSync(fd, { bigint: true })
    return stats.isFile() || stats.isFIFO() || stats.isSocket()
  } catch {
    // An embedding program has closed it.
    return false
  }
}
