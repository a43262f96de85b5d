/**
 * Hands the count of lost log lines to the new parent of an upgrade. On a full disk the old parent
 * cannot log that count, and it keeps losing lines while it drains. It sends a line for each loss,
 * such as `log 12 ENOSPC`, on the socket on which the new parent has answered.
 */

import type { ParentFeature } from '../../../parent/loop/features.js'
import type { Server } from '../../../parent/server/server.js'
import { LineSplitter } from '../../../protocol/line-splitter.js'
import { close, read, shouldRetryRead } from '../../../system/descriptors.js'
import { FdWatcher } from '../../../system/watch.js'

type LostLineCounters = Pick<Server, 'lostLineCounters'>

/** `send` returns false if the line was not sent. Earlier releases close the socket instead. */
export function sendLostLineCounts(
  { lostLineCounters }: LostLineCounters,
  send: (line: string) => boolean,
): void {
  for (const [name, counter] of lostLineCounters) {
    counter?.forwardLostLines((lines, cause) => send(`${name} ${lines} ${cause}\n`))
  }
}

/** Adds the old parent's losses to this server's logs, until the old parent exits. */
export function receiveLostLineCounts(server: LostLineCounters): ParentFeature {
  let watch: FdWatcher | undefined
  const stopReading = () => {
    if (watch === undefined) return
    watch.close()
    close(watch.fd)
    watch = undefined
  }
  const splitter = new LineSplitter((line) => {
    const [, name = '', lines, cause = ''] = /^(\w+) (\d{1,15}) ([\w ]+)$/.exec(line) ?? []
    server.lostLineCounters.get(name)?.addLostLines(Number(lines), cause)
  }, stopReading)
  return {
    async open(handover) {
      const fd = handover?.openLostLineReports()
      if (fd === undefined) return
      const buffer = Buffer.allocUnsafe(4_096)
      watch = new FdWatcher(fd, () => {
        const bytes = read(fd, buffer)
        if (bytes > 0) splitter.feed(buffer, bytes)
        else if (!shouldRetryRead(bytes)) stopReading()
      }).unref()
      watch.start()
    },
    close: stopReading,
  }
}
