/** What signals ask of the parent, by every way that three of them can come in; run with the other tests. */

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

/** Where a stop may lead, and what it never comes back from. */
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

/** Milliseconds between two signals: as one program passes them on to the next, and as somebody sends them who has waited. */
const pauses = [1, 1_000]

/**
 * The same signals, with a pause between them, to a parent that behaves as the command does; says what it did, and what it is
 * doing in the end.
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

/** What the docs say that a sequence of signals ends in, written down once more. */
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

t.test('all triples of signals end where the docs say, in every situation', async (t) => {
  const wrong: string[] = []
  for (const situation of situations()) {
    for (const triple of triples) {
      for (const pause of pauses) {
        const { actions, end } = walk(situation, triple as Signal[], pause)
        const should = documented(situation, triple as Signal[], pause)
        if (end !== should)
          wrong.push(`${JSON.stringify(situation)} ${triple} ${pause}: ${end}, not ${should}`)
        // Nothing upgrades twice, nor while stopping.
        const mayNot = situation.upgrading || situation.isAwaited || rank[situation.doing] > 0
        const upgrades = actions.filter((action) => action === 'upgrade').length
        if (upgrades > (mayNot ? 0 : 1)) wrong.push(`${JSON.stringify(situation)} ${triple}`)
      }
    }
  }
  t.same(wrong.slice(0, 10), [])
  t.equal(triples.length, 729)
})

t.test(
  'a TERM that is delivered several times is one, and a later one makes the stop quick',
  async (t) => {
    const terms: Signal[] = ['SIGTERM', 'SIGTERM', 'SIGTERM']
    for (const doing of ['starting', 'running', 'parked', 'draining'] as const) {
      // The first one hurries no stop that has begun otherwise.
      const first = doing === 'draining' ? 'nothing' : 'stop'
      t.same(walk({ doing, ...plain }, terms, 499).actions, [first, 'nothing', 'nothing'])
      t.same(walk({ doing, ...plain }, terms, 1_000).actions, [first, 'quit', 'nothing'])
    }
  },
)

t.test('what only a server can do is done once there is one', async (t) => {
  const situation = { ...plain, doing: 'starting' } as const
  for (const onTerminal of [false, true]) {
    const later = signals.filter(
      (signal) => actionOn(signal, { ...situation, onTerminal }) === 'later',
    )
    const window = onTerminal ? [] : ['SIGWINCH']
    t.same(later, ['SIGHUP', 'SIGUSR2', 'SIGTTIN', 'SIGTTOU', ...window])
  }
})

t.test('an upgrade is refused if somebody waits for the end of this process', async (t) => {
  for (const doing of ['running', 'parked'] as const) {
    const situation = { ...plain, doing, isAwaited: true }
    t.equal(actionOn('SIGUSR2', situation), 'refuseUpgrade')
    t.equal(walk(situation, ['SIGUSR2', 'SIGUSR2'], 1).end, doing)
  }
})

t.test('the log is opened anew whatever the parent is doing', async (t) => {
  for (const situation of situations()) t.equal(actionOn('SIGUSR1', situation), 'reopenLog')
})

t.test(
  'the HUP of a terminal that goes stops the server, and a later one reloads it',
  async (t) => {
    for (const doing of everyDoing) {
      const hup = (sinceTerminal: number) => actionOn('SIGHUP', { ...plain, doing, sinceTerminal })
      t.equal(hup(1_999), rank[doing] === 0 ? 'stop' : 'nothing')
      t.equal(hup(2_000), actionOn('SIGHUP', { ...plain, doing }))
    }
  },
)
