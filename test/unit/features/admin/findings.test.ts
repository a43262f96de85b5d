/**
 * Diagnosing a server's trouble from its figures, as one sentence that has no paths for untrusted
 * clients.
 */

import t from 'tap'
import {
  type DiagnosisInput,
  diagnoseProblems,
} from '../../../../src/features/admin/report/findings.js'
import type { MachineReport } from '../../../../src/features/admin/report/machine.js'
import type { RequestRecord } from '../../../../src/parent/reporting/feature-stats.js'

const machine: MachineReport = {
  cores: 4,
  used: 0.1,
  missed: 0,
  loadAverage: 40,
  memory: undefined,
}
const now = 1_000_000

t.test('diagnose: a leak is a minor finding, without its code for untrusted clients', async (t) => {
  const textsOf = (leak: DiagnosisInput['leak']) =>
    diagnoseProblems({ now, machine, requests: undefined, leak }).map(
      ({ title, text }) => title + text,
    )
  const leak = { at: now - 5_000, kid: 3 }
  t.strictSame(textsOf({ ...leak, growth: '9 MB from f' }), [
    'Kid 3 grew to its memory limit 5 s ago; 9 MB from f.',
  ])
  t.strictSame(textsOf(leak), ['Kid 3 grew to its memory limit 5 s ago: the log says why.'])
})

function requestsInput(
  shareOf5xx: number,
  failedRequests?: RequestRecord[],
): DiagnosisInput['requests'] {
  return {
    total: 9,
    perSecond: 1,
    p50: 1,
    p99: 1,
    errors5xx: 1,
    shareOf5xx,
    ...(failedRequests && { failed: failedRequests }),
  }
}

const requestRecord = (path: string, count: number, until = now): RequestRecord => ({
  path,
  status: 502,
  count,
  since: now - 840_000,
  until,
  at: until,
  lasted: 1,
  kid: 1,
  text: path,
})

const findingTitles = (facts: Partial<DiagnosisInput>) =>
  diagnoseProblems({ now, machine, requests: undefined, ...facts }).map(({ kind, title }) => [
    kind,
    title,
  ])

t.test(
  'diagnose: distinguishes a busy machine from a server that uses all CPUs itself',
  async (t) => {
    t.strictSame(findingTitles({}), [])
    t.strictSame(findingTitles({ machine: { ...machine, missed: 0.1 } }), [])
    t.strictSame(findingTitles({ machine: { ...machine, missed: 0.9 } }), [
      ['bad', 'The machine is too busy'],
    ])
    const own = { ...machine, missed: 4, used: 3.9 }
    t.strictSame(findingTitles({ machine: own }), [['warn', '']])
    t.match(diagnoseProblems({ now, machine: own, requests: undefined })[0]?.text, 'by itself')
  },
)

t.test('diagnose: reports memory that is running out', async (t) => {
  const machineUsing = (used: number) => ({ ...machine, memory: { limit: 2e9, used } })
  t.strictSame(findingTitles({ machine: machineUsing(1.8e9) }), [])
  t.strictSame(findingTitles({ machine: machineUsing(1.95e9) }), [['bad', 'Low on memory']])
  t.strictSame(findingTitles({ machine: machineUsing(3e9) }), [['bad', 'Low on memory']])
})

t.test('diagnose: names the path that currently fails most', async (t) => {
  t.strictSame(findingTitles({ requests: requestsInput(0.009) }), [])
  t.strictSame(findingTitles({ requests: requestsInput(0.02, [requestRecord('GET /a', 1)]) }), [
    ['warn', ''],
  ])
  const failedRequests = [
    requestRecord('GET /once', 1),
    requestRecord('GET /old', 99, now - 20_000),
    requestRecord('GET /a', 5),
  ]
  const [finding] = diagnoseProblems({
    now,
    machine,
    requests: requestsInput(0.14, failedRequests),
  })
  t.equal(finding?.title, 'Requests are failing: GET /a')
  t.match(finding?.text, /^14% of responses .* GET \/a returned 502, 5 times in 14 min\.$/)
  const [hidden] = diagnoseProblems({ now, machine, requests: requestsInput(0.14) })
  t.match(
    hidden,
    { title: 'Requests are failing', text: /preforkd ctl requests/ },
    'untrusted clients get no path',
  )
})

t.test('diagnose: a value exactly at a threshold gets the more severe finding', async (t) => {
  const memory = { limit: 2e9, used: 1.9e9 }
  // biome-ignore format: a table
  for (const [changes, shareOf5xx, kinds] of [
    [{ missed: 0.2, used: 0.2 }, 0, 'warn'],
    [{ missed: 0.2, used: 0.21 }, 0, ''],
    [{ missed: 0.19, used: 0 }, 0, ''],
    [{ missed: 0.5 }, 0, 'bad'],
    [{ missed: 1, used: 0.7, cores: 1 }, 0, 'warn'],
    [{ memory }, 0, 'bad'],
    [{}, 0.01, 'warn'],
    [{ missed: 0.2 }, 0.05, 'bad,warn'],
  ] as const) {
    const facts = { machine: { ...machine, ...changes }, requests: requestsInput(shareOf5xx) }
    t.equal(`${findingTitles(facts).map(([kind]) => kind)}`, kinds, JSON.stringify(changes))
  }
})

t.test('diagnose: formats extreme CPU, memory and time values readably', async (t) => {
  const full = { ...machine, cores: 1, missed: 0.9, memory: { limit: 2e9, used: 3e9 } }
  t.match(diagnoseProblems({ now, machine: full, requests: undefined, failing: true }), [
    { title: 'No kid can start' },
    { text: /90% of the time: other programs are using the only CPU core\./ },
    { text: /^Only 0 MB of 2000 MB/ },
  ])
  for (const [ageMs, span] of [
    [0, '1 s'],
    [99_000, '99 s'],
    [100_000, '1.7 min'],
    [6_000_000, '1.7 h'],
  ] as const) {
    const record = { ...requestRecord('GET /a', 1, now - 10_000), since: now - ageMs }
    const [finding] = diagnoseProblems({
      now,
      machine: undefined,
      requests: requestsInput(1, [record]),
    })
    t.match(finding?.text, `once in ${span}.`)
  }
})

t.test('diagnose: failed connections have the same thresholds as 5xx responses', async (t) => {
  const titlesAt = (share: number) =>
    diagnoseProblems({
      now,
      machine,
      requests: undefined,
      failedConnections: { total: 9, share },
    }).map(({ title }) => title)
  t.strictSame([0.009, 0.01, 0.05].map(titlesAt), [[], [''], ['Connections are failing']])
})

t.test('diagnose: a lack of slots replaces a busy machine, but not a saturated one', async (t) => {
  const starved = { ...machine, missed: 1 }
  const slots = 'slots: Overloaded: every slot is taken; try --slots 1000'
  const cases: [Partial<DiagnosisInput>, string[]][] = [
    [{ machine: undefined }, [slots]],
    [{ machine: starved }, [slots]],
    [{ machine: starved, suggestedSlots: undefined }, ['processors: The machine is too busy']],
    [{ machine: { ...machine, used: 3, missed: 4 } }, ['processors: ']],
    [
      { machine: { ...machine, memory: { limit: 100, used: 99 } } },
      ['memory: Low on memory', slots],
    ],
  ]
  for (const [input, expected] of cases) {
    const findings = diagnoseProblems({ now, machine, suggestedSlots: 1_000, ...input })
    t.strictSame(
      findings.map(({ about, title }) => `${about}: ${title}`),
      expected,
    )
  }
})
