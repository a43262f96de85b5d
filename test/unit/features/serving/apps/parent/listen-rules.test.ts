import { test } from 'tap'
import {
  decideListen,
  decideMove,
  type ListenDecision,
  type ListenerSnapshot,
  type ListenFacts,
} from '../../../../../../src/features/serving/apps/parent/listen-rules.js'
import {
  formatListenAddress,
  parseListenAddress,
} from '../../../../../../src/options/listen-address.js'

const local = '127.0.0.1:3000'
const everywhere = '0.0.0.0:3000'
const anyPort = '127.0.0.1:0'

/** Listener 0, which is open. */
function listenerAt(text: string, changes = {}): ListenerSnapshot {
  const address = parseListenAddress(text)
  const addressText = formatListenAddress(address)
  return { number: 0, address, addressText, isOpen: true, ...changes } as ListenerSnapshot
}

/** Kids that are up. The first one asks. */
function kidsOf(...kids: object[]): ListenFacts['kids'] {
  const records = kids.map((each, i) => ({ number: i + 1, stage: 'up', generation: 2, ...each }))
  return new Map(records.map((each) => [each.number, each as never]))
}

function summarize(decision: ListenDecision): string {
  if (decision.type === 'reuse') return `reuse ${decision.listener}`
  if (decision.type === 'replace') return `replace, ${summarize(decision.next)}`
  if (decision.type !== 'open') return decision.type
  const verb = decision.reopenable.length > 0 ? 'reopen' : 'open'
  return `${verb} ${formatListenAddress(decision.address)}`
}

const has = (text: string, changes = {}) => ({ listeners: [listenerAt(text, changes)] })
const unprivileged = { mayUsePrivileges: false }
const serving = { servedListeners: new Set([0]) }
const closedByAsker = has(everywhere, { closedBy: 1 })

// biome-ignore format: a table
const rows: [name: string, address: string, facts: Partial<ListenFacts>, expected: string][] = [
  ['a new address', local, {}, `open ${local}`],
  ['an open address', local, has(local), 'reuse 0'],
  ['a closed address', local, has(local, { isOpen: false }), `reopen ${local}`],
  ['an open path', 'unix:/s', { ...has('unix:/s'), ...unprivileged }, 'reuse 0'],
  ['a closed path', 'unix:/s', has('unix:/s', { isOpen: false }), 'open unix:/s'],
  ['an activated descriptor', 'fd:3', has(local, { isActivated: true }), 'reuse 0'],
  ['another descriptor', 'fd:3', has(local), 'private'],
  ['a move to another host', local, closedByAsker, `replace, open ${local}`],
  ['a move to another port', '127.0.0.1:3001', closedByAsker, 'open 127.0.0.1:3001'],
  ['a probe', local, { ...closedByAsker, kids: kidsOf({ stage: 'pending' }) }, `open ${local}`],
  ['a port that another kid closed', local, has(everywhere, { closedBy: 2 }), `open ${local}`],
  ['an inherited port', local, has(everywhere, { closedBy: 1, inherited: true }), `open ${local}`],
  ['a privileged port at startup', '0.0.0.0:80', {}, 'open 0.0.0.0:80'],
  ['a privileged port later', '0.0.0.0:1023', unprivileged, 'refuse'],
  ['an open privileged port', '0.0.0.0:80', { ...has('0.0.0.0:80'), ...unprivileged }, 'reuse 0'],
  ['an unprivileged port', '0.0.0.0:1024', unprivileged, 'open 0.0.0.0:1024'],
  ['a new path without privileges', 'unix:/s', unprivileged, 'private'],
  ['the first listen(0)', anyPort, { ...has(local), ...unprivileged }, `open ${anyPort}`],
  ['listen(0) in a later kid', anyPort, { ...has(anyPort), kids: kidsOf({}, serving) }, 'reuse 0'],
  ['listen(0) after a close', anyPort, has(anyPort, { isOpen: false }), `reopen ${anyPort}`],
  ['a further listen(0)', anyPort, { ...has(anyPort), kids: kidsOf(serving) }, 'private'],
  ['a listen(0) that peers lack', anyPort, { kids: kidsOf({}, {}) }, 'private'],
  ['listen(0) of a kid that has died', anyPort, { kid: 2 }, `open ${anyPort}`],
  ['listen(0) in a reload', anyPort, { kids: kidsOf({}, { generation: 1 }) }, `open ${anyPort}`],
  ["listen(0) beside the primary's", anyPort,
    { ...has(anyPort), kids: kidsOf({ workerOf: 2 }, serving) }, `open ${anyPort}`],
]

test('decideListen: reuse, open, replace, private or refuse', async (t) => {
  const base = { kid: 1, kids: kidsOf({}), listeners: [], isUpgrading: false }
  for (const [name, address, changes, expected] of rows) {
    const facts = { ...base, mayUsePrivileges: true, firstUnprivilegedPort: 1_024, ...changes }
    t.equal(summarize(decideListen(parseListenAddress(address), facts)), expected, name)
  }
})

test('decideMove: shuts a listener that nobody else needs, and never leaves one public', async (t) => {
  const needs = (kid: object) => ({ kids: kidsOf({}, { ...serving, ...kid }) })
  const second = (text: string) => listenerAt(text, { number: 1 })
  // biome-ignore format: a table
  const moves: [name: string, facts: Partial<ListenFacts>, expected: string | number[]][] = [
    ['one copy to loopback', has(everywhere), [0]],
    ['one copy from loopback', has(local), [0]],
    ['both addresses of localhost', { listeners: [listenerAt(local), second('[::1]:3000')] }, [0, 1]],
    ['beside a public address', { listeners: [listenerAt(local), second('10.0.0.1:3000')] }, [0]],
    ['beside another port', { listeners: [listenerAt(local), second('127.0.0.1:3001')] }, [0]],
    ['a pool to loopback', { ...has(everywhere), ...needs({}) }, 'kill'],
    ['a pool from loopback', { ...has(local), ...needs({}) }, 'stay'],
    ['beside a draining kid', { ...has(everywhere), ...needs({ stage: 'leaving' }) }, [0]],
    ['beside a starting peer', { ...has(everywhere), ...needs({ stage: 'pending' }) }, [0]],
    ['beside a starting old kid', { ...has(everywhere), ...needs({ stage: 'pending', generation: 1 }) }, 'kill'],
    ['after a peer has moved', { listeners: [listenerAt(everywhere, { isOpen: false }), second(local)] }, []],
    ['in the new parent', has(everywhere, { inherited: true }), 'kill'],
    ['in the old parent', { ...has(everywhere), isUpgrading: true }, 'kill'],
    ['an activated socket', has(everywhere, { isActivated: true, inherited: true }), 'stay'],
    ['a port that could not be opened again', { ...has('0.0.0.0:80'), ...unprivileged }, 'kill'],
  ]
  const base = { kid: 1, kids: kidsOf({}), listeners: [], isUpgrading: false }
  for (const [name, changes, expected] of moves) {
    const facts = { ...base, mayUsePrivileges: true, firstUnprivilegedPort: 1_024, ...changes }
    const decision = decideMove(facts.listeners[0] as ListenerSnapshot, facts)
    const actual = typeof decision === 'string' ? decision : decision.map(({ number }) => number)
    t.strictSame(actual, expected, name)
  }
})
