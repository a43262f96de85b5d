/** The action for each signal, checked for every sequence of three signals. */

import t from 'tap'
import {
  actionForSignal,
  handledSignals,
  type Signal,
  type SignalContext,
} from '../../../../../src/features/operations/service/signal-actions.js'
import { type ServerState, serverStates } from '../../../../../src/parent/server/states.js'
import { stateAfterAction } from '../../../../support/fakes/state-after-signal.js'

const baseContext = {
  isUpgrading: false,
  isOnTerminal: false,
  msSinceStopSignal: undefined,
  msSinceTerminalClosed: undefined,
}
const allStates = ['starting', 'running', 'parked', 'draining', 'quitting'] as const
const signalTriples = handledSignals.flatMap((a) =>
  handledSignals.flatMap((b) => handledSignals.map((c) => [a, b, c])),
)

const isGracefulSignal = (signal: Signal) => signal === 'SIGTERM' || signal === 'SIGINT'

/** How far each state is into a stop. A server never goes back to a lower rank. */
const stopRankByState: Partial<Record<ServerState, number>> = {
  starting: 0,
  running: 0,
  parked: 0,
  draining: 1,
  quitting: 2,
}

function allContexts(): SignalContext[] {
  const booleans = [false, true]
  return allStates.flatMap((state) =>
    booleans.flatMap((isUpgrading) =>
      booleans.map((isOnTerminal) => ({ ...baseContext, state, isUpgrading, isOnTerminal })),
    ),
  )
}

/**
 * Milliseconds between two signals: forwarded by a wrapper, or sent again by a person who has
 * waited.
 */
const pausesMs = [1, 1_000]

/**
 * Simulates a parent that receives the signals with `pause` between them. Returns its actions and
 * its final state.
 */
function simulate(first: SignalContext, sequence: readonly Signal[], pause: number) {
  let context = first
  let termAt: number | undefined
  const actions = sequence.map((signal, i) => {
    const now = i * pause
    context = { ...context, msSinceStopSignal: termAt === undefined ? undefined : now - termAt }
    if (isGracefulSignal(signal)) termAt ??= now
    const action = actionForSignal(signal, context)
    const isUpgrading = context.isUpgrading || action === 'upgrade'
    context = { ...context, isUpgrading, state: stateAfterAction(action, context.state) }
    return action
  })
  return { actions, end: context.state }
}

/** The final state according to the manual, implemented independently. */
function documentedState(
  first: SignalContext,
  sequence: readonly Signal[],
  pause: number,
): ServerState {
  let state = first.state
  for (const [i, signal] of sequence.entries()) {
    const isAgain = pause >= 1_000 && sequence.slice(0, i).some(isGracefulSignal)
    const isServing = state === 'running' || state === 'parked'
    if (signal === 'SIGQUIT') state = 'quitting'
    else if (isGracefulSignal(signal) && stopRankByState[state] === 0) state = 'draining'
    else if (isGracefulSignal(signal) && isAgain) state = 'quitting'
    else if (signal === 'SIGHUP' && isServing) state = 'running'
    else if (signal === 'SIGWINCH' && state === 'running' && !first.isOnTerminal) state = 'parked'
  }
  return state
}

t.test(
  'actionForSignal: every sequence of three signals ends in the documented state, in every context',
  async (t) => {
    const mismatches: string[] = []
    for (const context of allContexts()) {
      for (const triple of signalTriples) {
        for (const pauseMs of pausesMs) {
          const { actions, end } = simulate(context, triple as Signal[], pauseMs)
          const expected = documentedState(context, triple as Signal[], pauseMs)
          if (end !== expected)
            mismatches.push(
              `${JSON.stringify(context)} ${triple} ${pauseMs}: ${end}, not ${expected}`,
            )
          // There is never a second upgrade, nor one during a stop.
          const isUpgradeForbidden = context.isUpgrading || stopRankByState[context.state] !== 0
          const upgradeCount = actions.filter((action) => action === 'upgrade').length
          if (upgradeCount > (isUpgradeForbidden ? 0 : 1))
            mismatches.push(`${JSON.stringify(context)} ${triple}`)
        }
      }
    }
    t.same(mismatches.slice(0, 10), [])
    t.equal(signalTriples.length, 729)
  },
)

t.test(
  'actionForSignal: a duplicated SIGTERM counts once, and a later one makes the stop quick',
  async (t) => {
    const sigterms: Signal[] = ['SIGTERM', 'SIGTERM', 'SIGTERM']
    for (const state of ['starting', 'running', 'parked', 'draining'] as const) {
      // The first SIGTERM does not speed up a stop that began in another way.
      const firstAction = state === 'draining' ? 'nothing' : 'stop'
      t.same(simulate({ state, ...baseContext }, sigterms, 499).actions, [
        firstAction,
        'nothing',
        'nothing',
      ])
      t.same(simulate({ state, ...baseContext }, sigterms, 1_000).actions, [
        firstAction,
        'quit',
        'nothing',
      ])
    }
  },
)

t.test(
  'actionForSignal: signals that need a running server are deferred during startup',
  async (t) => {
    const context = { ...baseContext, state: 'starting' } as const
    for (const isOnTerminal of [false, true]) {
      const deferredSignals = handledSignals.filter(
        (signal) => actionForSignal(signal, { ...context, isOnTerminal }) === 'later',
      )
      const windowSignals = isOnTerminal ? [] : ['SIGWINCH']
      t.same(deferredSignals, ['SIGHUP', 'SIGUSR2', 'SIGTTIN', 'SIGTTOU', ...windowSignals])
    }
  },
)

t.test('actionForSignal: SIGUSR1 reopens the log in every state', async (t) => {
  for (const context of allContexts()) t.equal(actionForSignal('SIGUSR1', context), 'reopenLog')
})

t.test(
  'actionForSignal: SIGHUP from a terminal hangup stops the server, and a later one reloads',
  async (t) => {
    for (const state of allStates) {
      const actionForSighup = (msSinceTerminalClosed: number) =>
        actionForSignal('SIGHUP', { ...baseContext, state, msSinceTerminalClosed })
      t.equal(actionForSighup(1_999), stopRankByState[state] === 0 ? 'stop' : 'nothing')
      t.equal(actionForSighup(2_000), actionForSignal('SIGHUP', { ...baseContext, state }))
    }
  },
)

t.test(
  'actionForSignal: signals act as usual in a reload or upgrade, except SIGUSR2 in an upgrade',
  async (t) => {
    for (const state of ['reloading', 'canary', 'upgrading'] as const) {
      for (const signal of handledSignals) {
        const whileRunning = actionForSignal(signal, { ...baseContext, state: 'running' })
        const expected = state === 'upgrading' && signal === 'SIGUSR2' ? 'nothing' : whileRunning
        t.equal(actionForSignal(signal, { ...baseContext, state }), expected, `${signal}, ${state}`)
      }
    }
  },
)

t.test(
  'actionForSignal: a second SIGTERM does not shorten stopDelay, but a second SIGINT does',
  async (t) => {
    const context = { ...baseContext, state: 'stopDelay', msSinceStopSignal: 5_000 } as const
    t.equal(actionForSignal('SIGTERM', context), 'nothing')
    t.equal(actionForSignal('SIGINT', context), 'quit')
    t.equal(actionForSignal('SIGINT', { ...context, msSinceStopSignal: undefined }), 'nothing')
  },
)

t.test('actionForSignal: SIGHUP is not deferred while a failed start is retried', async (t) => {
  for (const state of serverStates) {
    const usual = actionForSignal('SIGHUP', { ...baseContext, state })
    const action = actionForSignal('SIGHUP', { ...baseContext, state, isRetryingStart: true })
    t.equal(action, state === 'starting' ? 'reload' : usual, state)
  }
})
