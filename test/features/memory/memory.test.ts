/** How the parent measures the memory of kids, and which pools memory limits. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { newKid } from '../../../src/core/kids/kid-record.js'
import { newState } from '../../../src/core/scoreboard.js'
import { bytesOfKid } from '../../../src/features/memory/kid-memory.js'
import { heedsMemory, memoryForKids, memoryOf } from '../../../src/features/memory/memory.js'
import { parseOptions } from '../../../src/options/parse.js'
import { settingsOf } from '../../../src/parent/loop/settings.js'

const skip = process.platform !== 'linux' && 'only Linux tells'
const here = { pid: process.pid, isUp: true }
/** No process has this pid. */
const hidden = { pid: 2 ** 30, isUp: true }

t.test('isLimitedByMemory: an explicit number of kids overrides the memory limit', async (t) => {
  const heeds = (options: object) => heedsMemory(parseOptions({ handler: 'h.js', ...options }))
  t.ok(heeds({}))
  t.ok(heeds({ minSpare: 2, startKids: 3 }))
  t.notOk(heeds({ maxKids: 16 }))
  t.notOk(heeds({ kids: 4 }))
})

t.test(
  'measureMemory: starting kids count in the total, but not in the size per kid',
  { skip },
  async (t) => {
    const one = memoryOf([here])
    const two = memoryOf([here, { ...here, isUp: false }])
    t.ok(one && one.ofKid > 10e6 && one.ofKid === one.ofKids, 'this process has anonymous memory')
    t.ok(two && two.ofKids > 1.5 * two.ofKid)
  },
)

t.test("measureMemory: is undefined if the kids' processes are hidden", { skip }, async (t) => {
  t.equal(memoryOf([hidden]), undefined)
  t.equal(
    memoryOf([hidden], 50e6)?.ofKid,
    50e6,
    'the previous size is used after the last kid died',
  )
  t.equal(memoryOf([])?.ofKid, 0, 'no kid is up yet')
})

t.test('memoryForKids: applies only if the number of kids is not set', { skip }, async (t) => {
  const options = parseOptions({ handler: 'h.js' })
  const state = newState(settingsOf(options, []))
  state.kids.set(1, { ...newKid(1, 0, 1, state.settings, 0), stage: 'up' })
  const pidOf = () => process.pid
  t.ok((memoryForKids({ state, options, pidOf })?.ofKid ?? 0) > 0)
  t.equal(
    memoryForKids({ state, options: parseOptions({ handler: 'h.js', kids: 1 }), pidOf }),
    undefined,
  )
})

t.test(
  'measureKidMemory: excludes shared memory only on request, and only above the limit',
  { skip },
  async (t) => {
    // The child shares Node's pages with this process, and exits when its stdin closes.
    const kid = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()'])
    t.teardown(() => {
      kid.stdin.end()
      return once(kid, 'exit')
    })
    await once(kid.stdout, 'data')
    const bytes = (ownOnly: boolean, limit: number) => bytesOfKid(kid.pid ?? 0, ownOnly, limit) ?? 0
    const own = bytes(true, 1)
    t.ok(own > 1e6, `${own} bytes are private`)
    t.ok(bytes(false, 1) > own + 10e6)
    t.ok(bytes(true, 1e12) > own + 10e6)
  },
)
