/** The kid's side of the access log: logs the requests of all its servers. */

import { whoNoteRequests } from '../../kid/kernel/requests.js'
import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { setCloseOnExec } from '../../system/descriptors.js'
import { whoSeeServers } from '../http/notes.js'
import { accessLogOf } from './kid/access-log.js'
import { AccessPipe } from './kid/access-pipe.js'
import { logRequests } from './kid/http.js'

export function attach(kid: OwnKid): KidFeature {
  const { settings } = kid.inheritance
  const fd = settings.accessFd as number
  setCloseOnExec(fd)
  const pipe = new AccessPipe(fd, (lost) =>
    kid.handle.log.warn(
      { lost },
      `${lost} lines of the access log were lost: the parent did not read them in time`,
    ),
  )
  const log = accessLogOf((line) => {
    // Requests before the kid is up do not come from clients.
    if (kid.isUp) pipe.write(line)
  }, settings)
  whoNoteRequests.push(({ kid, id: _, ...request }) => (status, bytes) => {
    log.note({ ...request, status, bytes, kid: kid.number, request: 1 })
  })
  whoSeeServers.push((server, isHttp) => {
    if (isHttp) logRequests(server, log)
    else {
      process.stderr.write(
        'accessLog has no lines for a server of the program that speaks no HTTP\n',
      )
    }
  })
  process.once('exit', () => pipe.end())
  return { finish: (patience) => pipe.written(patience) }
}
