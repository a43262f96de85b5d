/** The ports that a request opens with `listen(0)`, in a drain and in a shrinking pool. */

import { writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { letTimePass } from '../../support/harness/processes.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'

const app = fixture('listening/opens-rooms.cjs')
const retirement = /kid \d+ leaves: retire/
const request = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`

async function joinRoom(t: Test, run: CliRun): Promise<Socket> {
  const { msg } = await run.logged(/^room on/)
  const socket = connect(Number(msg.split(' ').at(-1)), '127.0.0.1').resume()
  t.teardown(() => void socket.destroy())
  return socket
}

test('private ports', async (t) => {
  t.jobs = 3
  for (const [path, ...flags] of [['/'], ['/single', '--wait-for-work', 'off']] as const) {
    void t.test(`shrinking pool: a client of a private port keeps its kid (${path})`, async (t) => {
      const onDemand = '--min-spare 0 --idle-timeout 100ms --max-kids 1'.split(' ')
      const env = { PORT: `${await freePorts()}` }
      const run = new CliRun(t, [...onDemand, ...flags, app], { env })
      await run.ready()
      const response = run.exchange({ send: request(path) })
      const socket = await joinRoom(t, run)
      await response
      const retiredCount = run.lines(retirement).length
      // Several of the pool's checks, which a kid declines without an event.
      await letTimePass(3_000)
      t.equal(run.lines(retirement).length, retiredCount, 'the kid stays')
      socket.destroy()
      await run.logged(retirement, retiredCount + 1)
      await run.stop(t)
    })
  }

  for (const [path, ...flags] of [
    ['/'],
    ['/blocked'],
    ['/closed', '--listen', '127.0.0.1:0'],
  ] as const) {
    void t.test(`stop: listen(0) of a running request gets a port (${path})`, async (t) => {
      const env = { PORT: '0', OPEN_FILE: join(t.testdir(), 'open') }
      const run = new CliRun(t, ['--kids', '1', ...flags, app], { env })
      await run.ready()
      const response = run.exchange({ send: request(path) })
      await run.logged(/^has a request/)
      run.signal('SIGTERM')
      await run.logged(/^stops gracefully/)
      writeFileSync(env.OPEN_FILE, '')
      await joinRoom(t, run)
      t.match(await response, /joined$/)
      t.equal(await run.end(t), 0)
    })
  }
})
