/**
 * With `killChildren`, lets a kid have its descendants recorded at once. The request carries no pid,
 * so a kid cannot make the parent signal a process that is not its own.
 */

import { openRequestPipes } from '../../../parent/kids/request-pipes.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

/** Does nothing for a `program`, whose kid ends the process groups that it starts. */
export function recordDetachedChildren(server: ServerView): ParentFeature {
  return {
    createKidResource({ options, identifiers: { number: kid } }, process, open) {
      const { kind } = options.serves
      if (options.killChildren !== 'on' || (kind !== 'app' && kind !== 'handler')) return undefined
      const { kidFds, ...pipes } = openRequestPipes(open, {
        logName: 'request to record child processes',
        maxBytes: 16,
        parse: (line) => (line === 'record' ? line : undefined),
        async handle() {
          process.recordDescendants()
          return {}
        },
        onInvalidRequest: (detail) =>
          server.parent?.dispatch({ type: 'protocolViolation', kid, detail }),
      })
      return {
        ...pipes,
        unnamedFds: kidFds,
        settings: (toKidFd) => ({ descendantsPipes: [toKidFd(kidFds[0]), toKidFd(kidFds[1])] }),
      }
    },
  }
}
