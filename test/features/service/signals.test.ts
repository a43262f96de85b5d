/** The action for each signal, checked for every sequence of three signals. */

import t from 'tap'
import {
  actionOn,
  type Signal,
  type Situation,
  signals,
} from '../../../src/features/service/meaning.js'
import type { Doing } from '../../../src/parent/server/life.js'
import { doingAfter } from './doing-after.js'

const plain = {
  ...{ upgrading: false, isAwaited: false, onTerminal: false },
  ...{ sinceTerm: undefined, sinceTerminal: undefined },
}
const everyDoing: Doing[] = ['starting', 'running', 'parked', 'draining', 'quitting']
const triples = signals.flatMap((a) => signals.flatMap((b) => signals.map((c) => [a, b, c])))

/** How far each state is into a stop. A server never goes back to a lower rank. */
const rank: Record<Doing, number> = { starting: 0, running: 0, parked: 0, draining: 1, quitting: 2 }

function situations(): Situation[] {
  const both = [false, true]
  return everyDoing.flatMap((doing) =>
    both.flatMap((upgrading) =>
      both.flatMap((isAwaited) =>
        both.map((onTerminal) => {
          return { ...plain, doing, upgrading, isAwaited, onTerminal }
        }),
      ),
    ),
  )
}

/**
 * Milliseconds between two signals: forwarded by a wrapper, or sent again by a person who has
 * waited.
 */
const pauses = [1, 1_000]

/**
 * Simulates a parent that receives the signals with `pause` between them. Returns its actions and
 * its final state.
 */
function walk(first: Situation, sequence: readonly Signal[], pause: number) {
  let situation = first
  let termAt: number | undefined
  const actions = sequence.map((signal, i) => {
    const now = i * pause
    situation = { ...situation, sinceTerm: termAt === undefined ? undefined : now - termAt }
    if (signal === 'SIGTERM') termAt ??= now
    const action = actionOn(signal, situation)
    const upgrading = situation.upgrading || action === 'upgrade'
    situation = { ...situation, upgrading, doing: doingAfter(action, situation.doing) }
    return action
  })
  return { actions, end: situation.doing }
}

/** The final state according to the manual, implemented independently. */
function documented(first: Situation, sequence: readonly Signal[], pause: number): Doing {
  let doing = first.doing
  for (const [i, signal] of sequence.entries()) {
    const isAgain = pause >= 1_000 && sequence.slice(0, i).includes('SIGTERM')
    const serves = doing === 'running' || doing === 'parked'
    if (signal === 'SIGINT' || signal === 'SIGQUIT') doing = 'quitting'
    else if (signal === 'SIGTERM' && rank[doing] === 0) doing = 'draining'
    else if (signal === 'SIGTERM' && isAgain) doing = 'quitting'
    else if (signal === 'SIGHUP' && serves) doing = 'running'
    else if (signal === 'SIGWINCH' && doing === 'running' && !first.onTerminal) doing = 'parked'
  }
  return doing
}

t.test(
  'actionForSignal: every triple of signals ends in the documented state, in every context',
  async (t) => {
    const wrong: string[] = []
    for (const situation of situations()) {
      for (const triple of triples) {
        for (const pause of pauses) {
          const { actions, end } = walk(situation, triple as Signal[], pause)
          const should = documented(situation, triple as Signal[], pause)
          if (end !== should)
            wrong.push(`${JSON.stringify(situation)} ${triple} ${pause}: ${end}, not ${should}`)
          // There is never a second upgrade, nor one during a stop.
          const mayNot = situation.upgrading || situation.isAwaited || rank[situation.doing] > 0
          const upgrades = actions.filter((action) => action === 'upgrade').length
          if (upgrades > (mayNot ? 0 : 1)) wrong.push(`${JSON.stringify(situation)} ${triple}`)
        }
      }
    }
    t.same(wrong.slice(0, 10), [])
    t.equal(triples.length, 729)
  },
)

t.test(
  'actionForSignal: a duplicated SIGTERM counts once, and a later one makes the stop quick',
  async (t) => {
    const terms: Signal[] = ['SIGTERM', 'SIGTERM', 'SIGTERM']
    for (const doing of ['starting', 'running', 'parked', 'draining'] as const) {
      // The first SIGTERM does not speed up a stop that began in another way.
      const first = doing === 'draining' ? 'nothing' : 'stop'
      t.same(walk({ doing, ...plain }, terms, 499).actions, [first, 'nothing', 'nothing'])
      t.same(walk({ doing, ...plain }, terms, 1_000).actions, [first, 'quit', 'nothing'])
    }
  },
)

t.test(
  'actionForSignal: signals that need a running server are deferred during startup',
  async (t) => {
    const situation = { ...plain, doing: 'starting' } as const
    for (const onTerminal of [false, true]) {
      const later = signals.filter(
        (signal) => actionOn(signal, { ...situation, onTerminal }) === 'later',
      )
      const window = onTerminal ? [] : ['SIGWINCH']
      t.same(later, ['SIGHUP', 'SIGUSR2', 'SIGTTIN', 'SIGTTOU', ...window])
    }
  },
)

t.test(
  'actionForSignal: an upgrade is refused if a supervisor waits for this process',
  async (t) => {
    for (const doing of ['running', 'parked'] as const) {
      const situation = { ...plain, doing, isAwaited: true }
      t.equal(actionOn('SIGUSR2', situation), 'refuseUpgrade')
      t.equal(walk(situation, ['SIGUSR2', 'SIGUSR2'], 1).end, doing)
    }
  },
)

t.test('actionForSignal: SIGUSR1 reopens the log in every state', async (t) => {
  for (const situation of situations()) t.equal(actionOn('SIGUSR1', situation), 'reopenLog')
})

t.test(
  'actionForSignal: SIGHUP from a terminal hangup stops the server, and a later one reloads',
  async (t) => {
    for (const doing of everyDoing) {
      const hup = (sinceTerminal: number) => actionOn('SIGHUP', { ...plain, doing, sinceTerminal })
      t.equal(hup(1_999), rank[doing] === 0 ? 'stop' : 'nothing')
      t.equal(hup(2_000), actionOn('SIGHUP', { ...plain, doing }))
    }
  },
)
