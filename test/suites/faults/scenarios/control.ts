/** Group G: unauthorized or misbehaving clients of the control socket. */

import assert from 'node:assert/strict'
import { chmodSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { ask } from '../../../support/clients/admin.js'
import { waitUntil, withTimeout } from '../../../support/harness/processes.js'
import type { Row } from '../row.js'
import { skipReloadAndUpgrade } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

const fault = 'an unauthorized or misbehaving client uses the control socket'

/** A handler whose setup sends POST /stop to the control socket. */
const stopRequesterSource = `
import { connect } from 'node:net'
export function setup(kid) {
  return new Promise((resolve) => {
    let answer = ''
    const socket = connect(process.env.CONTROL)
    socket.on('data', (part) => { answer += part })
    socket.on('error', (error) => { answer += error.code })
    socket.on('close', () => { kid.log.info('control: ' + answer.slice(0, 12)); resolve() })
    socket.write('POST /stop HTTP/1.1\\r\\nHost: l\\r\\n\\r\\n')
  })
}
export default (socket) => socket.end('served\\n')
`

export const controlRows: readonly Row[] = [
  {
    number: 89,
    part: 'a kid',
    group: 'G',
    fault,
    inject: 'a kid of another user requests a stop, through a socket that was made world-writable',
    needs: ['kids of another user'],
    quick: true,
    skipColumns: { ...skipReloadAndUpgrade, program: 'a program has no setup' },
    async run(testBed) {
      const path = testBed.path('control')
      const handler = testBed.path('h.mjs')
      writeFileSync(handler, stopRequesterSource)
      const options = { handler, kids: 1, user: 'nobody', control: path, env: { CONTROL: path } }
      const server = await testBed.serve(options, { outOfService: true })
      // At first the socket's file mode keeps the kid out.
      assert.equal((await server.logged(/^control: /)).msg, 'control: EACCES')
      chmodSync(path, 0o666)
      assert.equal((await ask(path, '/reload', { method: 'POST' })).status, 200)
      assert.match(
        (await server.logged(/^control: /, 2)).msg,
        /^control: (HTTP\/1\.1 403|EPIPE|ECONNRESET)/,
      )
      assert.equal((await ask(path, '/status')).json.phase, 'running')
    },
  },
  {
    number: 89,
    part: 'bad clients',
    group: 'G',
    fault,
    inject:
      'garbage, megabytes in one line, 1000 idle clients, half-closed ones, one that subscribes and reads nothing',
    async run(testBed) {
      const path = testBed.path('control')
      const server = await testBed.serve({ kids: 2, control: path })
      const sockets = Array.from({ length: 1_000 }, () => connectControl(testBed, path))
      const garbage = Buffer.from(Array.from({ length: 20_000 }, () => testBed.randomInt(0, 255)))
      for (const payload of [
        garbage,
        Buffer.alloc(4_000_000, 'x'),
        'GET /sta',
        'GET /kids HTTP/1.1\r\n',
      ]) {
        const socket = connectControl(testBed, path)
        socket.end(payload)
        await withTimeout(
          new Promise((resolve) => socket.resume().once('close', resolve)),
          'an end',
        )
      }
      // A subscriber that never reads: its buffer fills up and it is dropped.
      const nonReader = connectControl(testBed, path)
      nonReader.write('GET /events?after=0&kind=order,done HTTP/1.1\r\nHost: l\r\n\r\n')
      // The backlog may be full until the idle clients have been dropped.
      const isAnswered = () =>
        ask(path, '/status').then(
          ({ status }) => status === 200,
          () => false,
        )
      for (let i = 0; i < 20; i++) {
        assert.equal(await server.client().ended, 'ok')
        await waitUntil(isAnswered, 'a response from the control socket')
      }
      for (const socket of [...sockets, nonReader]) socket.destroy()
      await waitUntil(() => sockets.every(({ destroyed }) => destroyed), 'the clients to close')
      assert.equal((await ask(path, '/status')).json.phase, 'running')
    },
  },
]

function connectControl(testBed: TestBed, path: string): Socket {
  const socket = connect(path).on('error', () => {})
  testBed.finally(() => socket.destroy())
  return socket
}
