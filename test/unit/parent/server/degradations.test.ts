/** Tests what users are told about a host that lacks a facility of the kernel. */

import { test } from 'tap'
import type { Options } from '../../../../src/options/registry.js'
import type { Parent } from '../../../../src/parent/loop/parent.js'
import {
  DegradationLog,
  degradations,
  degradationWarnings,
  describeDegradations,
  explainUnmetRequirements,
  type HostProbe,
  type HostRequirement,
} from '../../../../src/parent/server/degradations.js'
import { binding } from '../../../../src/system/binding.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { firstFakePid } from '../fake-proc.js'

const hostWithout =
  (...missing: HostRequirement[]): HostProbe =>
  (requirement) =>
    !missing.includes(requirement)

/** Options that the user has set, on top of some defaults. */
function optionsWith(given: object, defaults = {}): Options {
  return { ...defaults, ...given, given: Object.keys(given) } as unknown as Options
}

test('degradation warnings: mention only the options that the user has turned on', async (t) => {
  const host = hostWithout('tcpInfo', 'seccomp', 'ipv6')
  const cases: [Options, warnedAbout: string[]][] = [
    [optionsWith({ shedAfter: 5, skipGone: 'on' }), ['shedAfter', 'skipGone']],
    [optionsWith({ shedAfter: undefined, skipGone: 'off' }), []],
    [optionsWith({ skipGone: false, slowAfter: 5 }), []],
    [optionsWith({}, { skipGone: 'on', seccomp: 'on' }), []],
    [optionsWith({ user: 'shop' }, { seccomp: 'on' }), ['seccomp']],
    [optionsWith({ user: 'shop', seccomp: 'off' }), []],
  ]
  for (const [options, expected] of cases) {
    const names = degradationWarnings(options, host).map((warning) => warning.split(' ')[0])
    t.strictSame(names, expected, JSON.stringify(options))
  }
})

test('degradation warnings: probe only host features that are in use, or that users can fix', async (t) => {
  const probed: HostRequirement[] = []
  degradationWarnings(optionsWith({ slowAfter: 5 }), (each) => probed.push(each) > 0)
  t.strictSame(probed, ['visibleKids', 'sharedMemory'])
})

test('describeDegradations: lists each missing host feature with its cost, options and remedy', async (t) => {
  const { ipv6, visibleKids } = degradations
  const options = optionsWith({ maxRss: 5 })
  t.equal(describeDegradations(options, hostWithout()), '')
  t.strictSame(describeDegradations(options, hostWithout('ipv6', 'visibleKids')).split('\n'), [
    `degraded on this host: ${ipv6.cause}: ${ipv6.consequence}`,
    `degraded on this host: ${visibleKids.cause}: ${visibleKids.consequence}`,
    '  maxRss has no effect',
    `  to fix this, ${visibleKids.fixHint}`,
    '',
  ])
  t.equal(explainUnmetRequirements(['ipv6'], hostWithout('pidfd')), undefined)
  t.equal(
    explainUnmetRequirements(['ipv6', 'sharedMemory', 'pidfd'], hostWithout('ipv6', 'pidfd')),
    'IPv6 is unavailable, and pidfd_open is unavailable',
  )
})

test('DegradationLog: checks the first kid of each generation, and repeats no warning', async (t) => {
  // A process that has a session but no entry in /proc looks like one that hidepid hides.
  replaceProperties(t, binding, { sessionOf: () => 1 })
  const warnings: string[] = []
  const log = new DegradationLog((warning) => warnings.push(warning))
  const warningsFor = (generation: number, pid: number | undefined, given = {}) => {
    const parent = {
      state: { kids: new Map([[1, { generation }]]) },
      pidOf: () => pid,
      optionsOfGeneration: () => optionsWith(given),
    }
    log.onKidUp(parent as unknown as Parent, 1)
    return warnings.splice(0)
  }
  const { cause, consequence, fixHint } = degradations.visibleKids
  t.strictSame(warningsFor(1, process.pid), [])
  t.strictSame(warningsFor(1, firstFakePid), [])
  t.strictSame(warningsFor(2, undefined), [])
  t.strictSame(warningsFor(2, firstFakePid), [`${cause}, so ${consequence}: ${fixHint}`])
  t.strictSame(warningsFor(3, firstFakePid, { maxRss: 5 }), [
    `maxRss has no effect on this host: ${cause}`,
  ])
})
