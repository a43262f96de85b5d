/** The kid's side of the access log: logs the requests of all its servers. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { writeLogLine } from '../../../kid/runtime/handler/log.js'
import { requestObservers } from '../../../kid/runtime/requests.js'
import { setCloseOnExec } from '../../../system/descriptors.js'
import { serverHooks } from '../../serving/http/server/server-hooks.js'
import { AccessLogPipe } from './kid/access-pipe.js'
import { RequestLogger } from './kid/request-logger.js'

export function attach(kid: KidProcess): KidFeature {
  const { settings } = kid.startupInfo
  const fd = settings.accessFd as number
  setCloseOnExec(fd)
  const pipe = new AccessLogPipe(fd, (lost) =>
    kid.handle.log.warn(
      { event: 'preforkd.access_log.lines_dropped', lost },
      `${lost} lines of the access log were lost: the parent did not read them in time`,
    ),
  )
  const logger = new RequestLogger((line) => {
    // Requests before the kid is up do not come from clients.
    if (kid.isUp) pipe.write(line)
  }, settings)
  requestObservers.push(logger)
  serverHooks.push((_, isHttp) => {
    if (isHttp) return
    writeLogLine(
      'warn',
      'preforkd.access_log.not_http',
      'accessLog has no lines for a server of the app that speaks no HTTP: it records only HTTP servers',
    )
  })
  process.once('exit', () => pipe.end())
  return { flushBeforeExit: (timeoutMs) => pipe.waitUntilFlushed(timeoutMs) }
}
