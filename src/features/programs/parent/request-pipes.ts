/** Two pipes on which a kid sends a request and blocks until the reply has come. A line each. */

import { OutputPipe } from '../../../parent/kids/output-pipe.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import { type OpenPipe, openPipePair } from '../../../parent/kids/spawn/pipes.js'
import { close, setNonBlocking, write } from '../../../system/descriptors.js'

export interface RequestHandler<Request> {
  /** What a request is called in the log. */
  readonly subject: string
  readonly maxBytes: number
  /** Returns undefined for a line that is no request. */
  parse(line: string): Request | undefined
  /** Never rejects. The reply is written as JSON. */
  handle(request: Request): Promise<unknown>
  /** The kid has sent something else, as `detail` says. */
  broke(detail: string): void
}

/**
 * Opens them as `openPipePair` does. The kid gets two ends: for its requests, and for the replies.
 */
export function openRequestPipes<Request>(open: OpenPipe, handler: RequestHandler<Request>) {
  const { down, up } = openPipePair(open)
  const replyFd = down.writeFd
  setNonBlocking(replyFd, true)
  let partial = ''
  let isClosed = false
  const refuse = (fault: string) => {
    requests.close()
    handler.broke(`${handler.subject} ${fault}`)
  }
  const onLine = (line: string) => {
    const request = handler.parse(line)
    if (request === undefined) {
      refuse('is malformed')
      return
    }
    void handler.handle(request).then((reply) => {
      // A kid sends one request at a time, so there is room in the pipe. If it has died, nobody
      // waits.
      if (!isClosed) write(replyFd, Buffer.from(`${JSON.stringify(reply)}\n`))
    })
  }
  const bytes = (chunk: Buffer) => {
    const lines = (partial + chunk.toString('latin1')).split('\n')
    partial = lines.pop() as string
    if (partial.length > handler.maxBytes) refuse('is too long')
    else for (const line of lines) onLine(Buffer.from(line, 'latin1').toString())
  }
  const requests = new OutputPipe({ bytes, isBulk: () => false }, () => up)
  const end = () => {
    if (isClosed) return
    isClosed = true
    requests.close()
    close(replyFd)
  }
  return {
    kidFds: [up.writeFd, down.readFd] as const,
    start() {
      close(down.readFd)
      requests.start()
    },
    abandon() {
      close(down.readFd)
      requests.abandon()
      end()
    },
    reaped: end,
  } satisfies KidPart & { kidFds: readonly number[] }
}
