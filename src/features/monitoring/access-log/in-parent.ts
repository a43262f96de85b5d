/**
 * The access log: one line per request. The parent writes the file, so that one reopen rotates it
 * for all kids.
 */

import type { KidTask, ParentFeature, ReopenableLog } from '../../../parent/loop/features.js'
import { closeWriters } from '../../../parent/reporting/log-flush.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import { reopenLogFile } from '../logs/in-parent.js'
import { openLogFile } from '../logs/log-file.js'
import { createRotation } from '../logs/rotation.js'
import { formatAccessLine } from './access-lines.js'
import { openLinePipe } from './parent/line-pipe.js'

/** The status that a proxy returns when its upstream connection breaks. */
const badGatewayStatus = 502

/**
 * Undefined without the option.
 * @throws UsageError if the file cannot be opened safely
 */
export function openAccessLog(server: ServerView): (ParentFeature & ReopenableLog) | undefined {
  const { accessLog } = server.options
  if (accessLog === undefined) return undefined
  const onRecovered = (lost: number, code: string) => {
    const text = `the access log can be written again: ${lost} lines were lost (${code})`
    server.log.warn({ event: 'access_log.lines_dropped', lost }, text)
  }
  const { accessLogMaxSize, logMaxFiles } = server.options
  const rotation = createRotation(accessLogMaxSize, logMaxFiles, (text) =>
    server.log.error({ event: 'access_log.rotation_failed' }, text),
  )
  const file = openLogFile(accessLog, onRecovered, 'accessLog', rotation)
  return {
    createKidResource: (_, __, open) => openLinePipe((lines) => file.write(lines), open),
    /** Logs the requests that the kid was serving when it died. */
    onKidExit(kid) {
      const { tasks = [] } = server.parent?.getKidActivity(kid) ?? {}
      const { accessLogFormat } = server.options
      for (const task of tasks) file.write(formatInterruptedRequest(kid, task, accessLogFormat))
    },
    reopen: () => reopenLogFile(file, 'access log', server.log),
    lostLines: file,
    writers: [file],
    close: () =>
      closeWriters([file], (lost) =>
        server.log.warn(
          { event: 'access_log.lines_dropped', lost },
          `access log lines are lost at the exit: up to ${lost} were not read in time`,
        ),
      ),
  }
}

/** Formats the line for a request that a kid was serving when it died. */
function formatInterruptedRequest(
  kid: number,
  { startedAt, queuedMs, text }: KidTask,
  format: KidSettings['accessLogFormat'],
): string {
  const [method = '', ...url] = text.split(' ')
  const exchange = {
    address: '',
    method,
    url: url.join(' '),
    protocol: 'HTTP',
    referer: undefined,
    userAgent: undefined,
    status: badGatewayStatus,
    bytesSent: 0,
    kid,
    requestNumber: 0,
    queuedMs: queuedMs === 0 ? undefined : Math.round(queuedMs),
  }
  return formatAccessLine(exchange, { startedAt, durationMs: Date.now() - startedAt }, format)
}
