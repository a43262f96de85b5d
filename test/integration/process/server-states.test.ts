/** A real server accepts and refuses commands as the table of states says. */

import { once } from 'node:events'
import { request } from 'node:http'
import { outcomeOf, type ServerState } from '../../../src/parent/server/states.js'
import { withTimeout } from '../../support/harness/processes.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'

/** Resolves to whether the server has accepted the command. */
async function post(socketPath: string, command: string): Promise<boolean> {
  const sent = request({ socketPath, method: 'POST', path: `/${command}?by=1`, agent: false }).end()
  const [response] = await withTimeout(once(sent, 'response'), `the response to ${command}`)
  await once(response.resume(), 'close')
  return response.statusCode !== 409
}

const commands = ['promote', 'resume', 'resize', 'shed', 'park'] as const

for (const state of ['running', 'parked', 'stopDelay'] satisfies ServerState[]) {
  let control = ''
  withServer(
    `server states: each command is accepted or refused in ${state} as documented`,
    (t) => {
      control = socketPath(t)
      return { ...handlerOptions('says-its-pid'), kids: 1, control, stopDelay: '10m' }
    },
    async (t, { server }) => {
      try {
        if (state === 'stopDelay') void server.stop()
        for (const command of commands) {
          if (state === 'parked') server.park()
          t.equal(await post(control, command), outcomeOf(command, state) !== 'refuse', command)
        }
        t.notOk(await post(control, 'park'), 'a parked server cannot be parked again')
        t.notOk(await post(control, 'resize'), 'or resized')
        t.equal(await post(control, 'reload'), outcomeOf('reload', state) !== 'refuse', 'reload')
      } finally {
        await server.stop({ graceful: false })
      }
    },
  )
}
