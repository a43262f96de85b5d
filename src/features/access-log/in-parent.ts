/**
 * The access log: one line per request. The parent writes the file, so that one reopen rotates it
 * for all kids.
 */

import { linesOfKid } from '../../parent/kids/line-pipe.js'
import type { Task } from '../../parent/loop/attached.js'
import { within } from '../../parent/news/log.js'
import { attachToServers } from '../../parent/server/preforker.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { reopen } from '../logs/in-parent.js'
import { openLogFile } from '../logs/log-file.js'
import { accessLine } from './access-lines.js'

/** The status that a proxy returns when its upstream connection breaks. */
const badGateway = 502

attachToServers((server) => {
  const { accessLog } = server.options
  if (accessLog === undefined) return undefined
  const recovered = (lost: number, code: string) => {
    const text = `the access log can be written again: ${lost} lines were lost (${code})`
    server.log.warn({ lost }, text)
  }
  const file = openLogFile(accessLog, recovered, 'accessLog')
  return {
    forKid: (_, __, open) => linesOfKid('accessFd', (lines) => file.write(lines), open),
    /** Logs the requests that the kid was serving when it died. */
    ended(kid) {
      const { tasks = [] } = server.parent?.doing(kid) ?? {}
      const { accessLogFormat } = server.options
      for (const task of tasks) file.write(lineOfDead(kid, task, accessLogFormat))
    },
    reopen: () => reopen(file, 'access log', server.log),
    get dropped() {
      return file.dropped
    },
    close: () => within(file.close()),
  }
})

/** Formats the line for a request that a kid was serving when it died. */
function lineOfDead(
  kid: number,
  { since, waited, text }: Task,
  format: KidSettings['accessLogFormat'],
): string {
  const [method = '', ...url] = text.split(' ')
  const exchange = {
    ...{ address: '', method, url: url.join(' '), protocol: 'HTTP' },
    ...{ referer: undefined, userAgent: undefined, begun: 0, status: badGateway, bytes: 0 },
    ...{ kid, request: 0, waited: waited === 0 ? undefined : Math.round(waited) },
  }
  return accessLine(exchange, { at: since, duration: Date.now() - since }, format)
}
