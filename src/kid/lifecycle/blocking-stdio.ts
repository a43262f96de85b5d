/** Makes a kid's writes to stdout and stderr synchronous, as they are for a file or a terminal. */

import { SystemError } from '../../common/errors.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { setNonBlocking } from '../../system/descriptors.js'

/**
 * Node.js buffers in memory whatever a full pipe does not accept, and `process.exit()` discards
 * that buffer: after a 64 kB burst of output, the app's last error would be lost. The buffer is
 * also unbounded. The parent never stops reading, even if its own log is stuck, so a blocking write
 * waits only briefly. But an inherited stdout, or the pipes of a `silent` cluster worker, may have
 * no reader.
 */
export function makeStdioBlocking({
  primaryPid,
  redirectedFds,
}: Pick<KidSettings, 'primaryPid' | 'redirectedFds'>): void {
  for (const [name, fd] of Object.entries({ stdout: 1, stderr: 2 })) {
    if (redirectedFds?.includes(fd)) continue
    // If a preload has printed, `console` has the stream already and never calls the getter again.
    if (primaryPid === undefined) makeBlocking(fd)
    const originalDescriptor = Object.getOwnPropertyDescriptor(process, name)
    const createStream = originalDescriptor?.get
    if (!originalDescriptor?.configurable || createStream === undefined) continue
    // Node.js sets O_NONBLOCK when it creates the stream, on first use.
    Object.defineProperty(process, name, {
      ...originalDescriptor,
      get(): unknown {
        const stream: unknown = createStream.call(process)
        Object.defineProperty(process, name, originalDescriptor)
        makeBlocking(fd)
        return stream
      },
    })
  }
}

function makeBlocking(fd: number): void {
  try {
    setNonBlocking(fd, false)
  } catch (error) {
    // The app has closed the descriptor.
    if (!(error instanceof SystemError)) throw error
  }
}
