/**
 * Copies the core's state, to compare it across a step or to branch. Handwritten for speed, because
 * the explorer makes many copies.
 */

import type { State } from '../../../src/core/state.js'

/** A deep copy that shares only the settings with the original. */
export function cloneState(state: State): State {
  const { rollout } = state
  const canary = rollout?.canary
  const kids: State['kids'] = new Map()
  for (const [number, kid] of state.kids) {
    kids.set(number, {
      ...kid,
      activeBatches: kid.activeBatches.map((hold) => ({ ...hold })),
      order: kid.order && { ...kid.order },
      ping: kid.ping && { ...kid.ping },
      reportInProgress: kid.reportInProgress && { ...kid.reportInProgress },
      queueingListeners: [...kid.queueingListeners],
      emptyAnswers: [...kid.emptyAnswers],
      acceptedAtLastEmpty: [...kid.acceptedAtLastEmpty],
      emptyAttempt: [...kid.emptyAttempt],
    })
  }
  return {
    ...state,
    kids,
    listeners: state.listeners.map((listener) => ({
      ...listener,
      findings: {
        hasLateOrder: listener.findings.hasLateOrder,
        answeredEmpty: [...listener.findings.answeredEmpty],
        gotEinval: [...listener.findings.gotEinval],
      },
      arrivals: listener.arrivals.map((sample) => ({ ...sample })),
    })),
    numbers: { ...state.numbers },
    pool: {
      ...state.pool,
      spawnRate: { ...state.pool.spawnRate },
      load: { ...state.pool.load },
      crashLoop: { ...state.pool.crashLoop },
      idleLowWater: { ...state.pool.idleLowWater },
      budget: { ...state.pool.budget, deaths: [...state.pool.budget.deaths] },
      misbehaviorBudget: {
        ...state.pool.misbehaviorBudget,
        deaths: [...state.pool.misbehaviorBudget.deaths],
      },
    },
    generations: { ...state.generations },
    rollout: rollout && {
      ...rollout,
      canary: canary && { ...canary, candidate: { ...canary.candidate }, old: { ...canary.old } },
    },
    predrain: state.predrain && { ...state.predrain },
    outage: state.outage && { ...state.outage },
    traffic: { ...state.traffic },
    shutdown: { ...state.shutdown },
    overload: { ...state.overload },
    counters: { ...state.counters, kills: { ...state.counters.kills } },
  }
}
