/** The event loop utilization and delay of real kids, as reported by the admin interface. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { formatServerStatus } from '../../../src/cli/ctl/format-reports.js'
import type { EventLoopReport } from '../../../src/parent/reporting/feature-stats.js'
import { ask as askAdmin, pollUntil } from '../../support/clients/admin.js'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

let controlPath = ''

async function waitForEventLoops(matches: (loop: EventLoopReport) => boolean) {
  const allMatch = (kids: { eventLoop?: EventLoopReport }[]) =>
    kids.every(({ eventLoop }) => eventLoop !== undefined && matches(eventLoop))
  return pollUntil(controlPath, '/status', ({ kids }) => allMatch(kids))
}

withServer(
  'a request that blocks shows as event loop delay in status and /metrics',
  (t) => {
    controlPath = socketPath(t)
    return { ...httpApp('does-as-told'), control: controlPath }
  },
  async (t, served) => {
    await waitForEventLoops(() => true)
    await sendRequest(served, '/block/300')
    const report = await waitForEventLoops(({ delay, busy }) => delay >= 299 && busy >= 299)
    const { utilization, busy } = report.kids[0].eventLoop
    t.ok(utilization > 0 && utilization <= 1, `utilization ${utilization}`)
    t.ok(busy < Date.now() - report.kids[0].bornAt, `busy for ${busy} ms`)
    t.match(
      formatServerStatus(report),
      /^event loop {2}kid 1: utilization \d+%, delay [\d.]+ m?s$/m,
    )
    const { text } = await askAdmin(controlPath, '/metrics')
    for (const name of ['utilization', 'delay_seconds', 'busy_seconds_total']) {
      t.match(text, new RegExp(`^preforkd_kid_event_loop_${name}\\{index="0"\\} [\\d.]*[1-9]`, 'm'))
    }
  },
)

withServer(
  'event loop: a kid that blocks in a timer or an I/O callback does not look idle',
  (t) => {
    controlPath = socketPath(t)
    return { ...handlerOptions('blocks-its-loop'), kids: 3, control: controlPath }
  },
  async (t, served) => {
    await waitForEventLoops(() => true)
    const file = join(shortTempDirectory(t), 'go')
    const modes = ['timer', 'computes', 'sleeps']
    const clients = modes.map((mode) => served.client({ send: `${mode} ${file}` }))
    await waitForEventLoops(({ utilization, delay }) => utilization === 1 && delay >= 1_000)
    writeFileSync(file, '')
    for (const { outcome } of clients) t.match(await outcome, { text: 'done' })
    await waitForEventLoops(({ utilization }) => utilization < 1)
  },
)

withServer(
  'an idle kid is not woken to sample its event loop',
  (t) => {
    controlPath = socketPath(t)
    return { ...handlerOptions('holds'), kids: 1, control: controlPath }
  },
  async (t, served) => {
    const wakeUps = () => {
      const status = readFileSync(`/proc/${served.pid(1)}/status`, 'latin1')
      return Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1])
    }
    // Unlike /status, /samples sends no pings.
    const afterSamples = async (count: number) => {
      const { length } = (await askAdmin(controlPath, '/samples')).json
      await pollUntil(controlPath, '/samples', (samples) => samples.length >= length + count)
    }
    // An idle kid's ping and V8's garbage collector may each spoil one attempt.
    let wakeUpCount = 1
    for (let attempt = 0; attempt < 4 && wakeUpCount > 0; attempt++) {
      const before = wakeUps()
      await afterSamples(3)
      wakeUpCount = wakeUps() - before
    }
    t.equal(wakeUpCount, 0)
  },
)
