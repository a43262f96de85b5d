/**
 * Two pipes on which a kid sends a one-line request, and blocks until the one-line reply arrives.
 */

import { LineSplitter } from '../../protocol/line-splitter.js'
import { close, setNonBlocking, write } from '../../system/descriptors.js'
import { OutputPipe } from './output-pipe.js'
import type { KidResource } from './spawn/kid-resource.js'
import { type OpenPipe, openPipePair } from './spawn/pipes.js'

interface RequestHandler<Request> {
  /** The name of such a request in log messages. */
  readonly logName: string
  /** The longest request, including its newline. */
  readonly maxBytes: number
  /** Returns undefined for an invalid line. */
  parse(line: string): Request | undefined
  /** Never rejects. The reply is written as JSON. */
  handle(request: Request): Promise<unknown>
  /** Called if the kid sends an invalid request. `detail` is the explanation for the log. */
  onInvalidRequest(detail: string): void
}

/**
 * Opens the pipes with `openPipePair`. The kid gets the write end for requests and the read end for
 * replies.
 */
export function openRequestPipes<Request>(openPipe: OpenPipe, handler: RequestHandler<Request>) {
  const { toKid, toParent } = openPipePair(openPipe)
  const replyFd = toKid.writeFd
  setNonBlocking(replyFd, true)
  let isClosed = false
  const rejectRequest = (fault: string) => {
    splitter.stop()
    requests.close()
    handler.onInvalidRequest(`${handler.logName} ${fault}`)
  }
  const onLine = (line: string) => {
    const request = handler.parse(Buffer.from(line, 'latin1').toString())
    if (request === undefined) {
      rejectRequest('is malformed')
      return
    }
    void handler.handle(request).then((reply) => {
      // A kid sends one request at a time, so the pipe has room. A dead kid needs no reply.
      if (!isClosed) write(replyFd, Buffer.from(`${JSON.stringify(reply)}\n`))
    })
  }
  const splitter = new LineSplitter(onLine, () => rejectRequest('is too long'), handler.maxBytes)
  const onBytes = (chunk: Buffer) => splitter.feed(chunk)
  const requests = new OutputPipe({ onBytes, isBulkMode: () => false }, () => toParent)
  const end = () => {
    if (isClosed) return
    isClosed = true
    requests.close()
    close(replyFd)
  }
  return {
    kidFds: [toParent.writeFd, toKid.readFd] as const,
    start() {
      close(toKid.readFd)
      requests.start()
    },
    onSpawnFailed() {
      close(toKid.readFd)
      requests.abandon()
      end()
    },
    onReaped: end,
  } satisfies KidResource & { kidFds: readonly number[] }
}
