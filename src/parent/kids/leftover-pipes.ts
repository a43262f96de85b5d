/**
 * The output pipes of dead kids that another process still holds, such as a child with inherited
 * stdio. The parent keeps reading them, or that process would die of SIGPIPE at its next line.
 */

import { startProcess } from '../../system/processes/start-process.js'
import type { OutputPipe } from './output-pipe.js'

/** Each costs a descriptor, and a crash loop may leave two behind on every start. */
export const maxLeftoverPipes = 128

type LeftoverPipe = Pick<OutputPipe, 'closed' | 'readRestAndClose'>

export class LeftoverPipes {
  /** The oldest comes first. */
  readonly #kidByPipe = new Map<LeftoverPipe, number>()
  readonly #onEvicted: (kid: number) => void

  /** `onEvicted` is called when a pipe of that kid was closed to make room. */
  constructor(onEvicted: (kid: number) => void) {
    this.#onEvicted = onEvicted
  }

  add(kid: number, pipe: LeftoverPipe): void {
    this.#kidByPipe.set(pipe, kid)
    void pipe.closed.then(() => this.#kidByPipe.delete(pipe))
    for (const [oldest, oldestKid] of this.#kidByPipe) {
      if (this.#kidByPipe.size <= maxLeftoverPipes) return
      this.#kidByPipe.delete(oldest)
      oldest.readRestAndClose()
      this.#onEvicted(oldestKid)
    }
  }

  /** Neither waits for the processes that hold the pipes, nor ends them. */
  closeAll(): void {
    for (const pipe of this.#kidByPipe.keys()) pipe.readRestAndClose(discardUntilEof)
  }
}

/** Leaves a pipe to `cat`, which outlives this process and exits with the pipe's last writer. */
function discardUntilEof(fd: number): void {
  try {
    startProcess('cat', [], {
      stdio: [fd, 'ignore', 'ignore'],
      detached: true,
      cwd: '/',
      env: { PATH: process.env.PATH },
    }).unref()
  } catch {
    // The system has refused the spawn. The writers get SIGPIPE, and the stop must go on.
  }
}
