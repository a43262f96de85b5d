/** How the parent measures the memory of kids, and which pools memory limits. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { newKid } from '../../../../../src/core/kids/kid-record.js'
import { newState } from '../../../../../src/core/state.js'
import { measureKidMemory } from '../../../../../src/features/monitoring/memory/max-rss.js'
import {
  measureMemory,
  memoryForKids,
} from '../../../../../src/features/monitoring/memory/memory.js'
import { parseOptions } from '../../../../../src/options/parse.js'
import { buildCoreSettings } from '../../../../../src/parent/loop/settings.js'

const skip = process.platform !== 'linux' && 'only Linux tells'
const thisProcess = { pid: process.pid, isUp: true }
/** No process has this pid. */
const invisibleProcess = { pid: 2 ** 30, isUp: true }

t.test('limitsPoolByMemory: an explicit number of kids overrides the memory limit', async (t) => {
  const isLimited = (options: object) =>
    parseOptions({ handler: 'h.js', ...options }).policies.limitsPoolByMemory
  t.ok(isLimited({}))
  t.ok(isLimited({ minSpare: 2, startKids: 3 }))
  t.notOk(isLimited({ maxKids: 16 }))
  t.notOk(isLimited({ kids: 4 }))
})

t.test(
  'measureMemory: starting kids count in the total, but not in the size per kid',
  { skip },
  async (t) => {
    const oneProcessUsage = measureMemory([thisProcess])
    const twoProcessUsage = measureMemory([thisProcess, { ...thisProcess, isUp: false }])
    t.ok(
      oneProcessUsage &&
        oneProcessUsage.kidAverageBytes > 10e6 &&
        oneProcessUsage.kidAverageBytes === oneProcessUsage.kidsTotalBytes,
      'this process has anonymous memory',
    )
    t.ok(twoProcessUsage && twoProcessUsage.kidsTotalBytes > 1.5 * twoProcessUsage.kidAverageBytes)
  },
)

t.test("measureMemory: is undefined if the kids' processes are hidden", { skip }, async (t) => {
  t.equal(measureMemory([invisibleProcess]), undefined)
  t.equal(
    measureMemory([invisibleProcess], 50e6)?.kidAverageBytes,
    50e6,
    'the previous size is used after the last kid died',
  )
  t.equal(measureMemory([])?.kidAverageBytes, 0, 'no kid is up yet')
})

t.test('memoryForKids: applies only if the number of kids is not set', { skip }, async (t) => {
  const options = parseOptions({ handler: 'h.js' })
  const state = newState(buildCoreSettings(options, []))
  state.kids.set(1, { ...newKid(1, 0, 1, state.settings, 0), stage: 'up' })
  const pidOf = () => process.pid
  t.ok((memoryForKids({ state, options, pidOf })?.kidAverageBytes ?? 0) > 0)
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
    const bytes = (privateOnly: boolean, limit: number) =>
      measureKidMemory(kid.pid ?? 0, privateOnly, limit) ?? 0
    const own = bytes(true, 1)
    t.ok(own > 1e6, `${own} bytes are private`)
    t.ok(bytes(false, 1) > own + 10e6)
    t.ok(bytes(true, 1e12) > own + 10e6)
  },
)
