/** Runs a program for each connection, like inetd. */

import type { KidFeature } from '../../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { enableKeepAlive } from '../../../../system/sockets/keep-alive.js'
import { prepareProgram } from './program.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const { serves, tcpKeepAlive } = startupInfo.settings
  return {
    serve: async () => {
      const service = prepareProgram('command' in serves ? serves.command : [])
      if (tcpKeepAlive === undefined) return service
      return {
        ...service,
        serve: (fd, kid) => {
          enableKeepAlive(fd, tcpKeepAlive)
          return service.serve(fd, kid)
        },
      }
    },
  }
}
