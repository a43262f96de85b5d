/** How the core's effects are written in scripts. */

import type { Effect } from '../../../src/core/events.js'

type EffectNames = Partial<Record<Effect['type'], string>>

/** The commands to a kid, which are written as `send leave to kid1`. */
const commandNames: EffectNames = {
  closing: 'closeAfterResponses',
  expire: 'maxAgeExpired',
  fifo: 'fifo',
  finish: 'finishBeforeRecycling',
  leave: 'leave',
  lifo: 'lifo',
  ping: 'ping',
  predrain: 'predrain',
  pressure: 'closeSomeParked',
  quit: 'SIGQUIT',
  report: 'reportRequest',
  retire: 'retireIfIdle',
  room: 'roomInOtherKids',
  unpark: 'closeParked',
}

/** These effects always name their listener. The others omit listener 0. */
const listenerEffectNames: EffectNames = {
  closeListener: 'close',
  shutListener: 'shut',
  unserved: 'unserved',
  unwatch: 'unwatch',
  watch: 'watch',
}

/** The notifications whose type alone says too little. */
const notificationNames: EffectNames = {
  finished: 'allKidsFinished',
  newestFirst: 'newestFirstToggled',
  overdue: 'exceededMaxAge',
  parked: 'serverParked',
  stopped: 'serverStopped',
  thawed: 'poolThawedBy',
  tooSlow: 'exceededReadyTimeout',
}

/** The fields that scripts check, in order. `%` stands for the value. */
const fieldFormats = {
  kid: 'kid%',
  listener: 'listener%',
  count: 'count=%',
  lost: 'connections=%',
  unanswered: 'unanswered=%',
  reason: 'reason="%"',
  backoffMs: '%ms',
  retryInMs: 'retryIn=%ms',
  timeoutMs: 'timeout=%ms',
  failureCount: 'failureCount=%',
  code: 'code=%',
  kids: 'poolSize=%',
  lasted: 'lasted=%ms',
  maxKids: 'maxKids=%',
}

function nameEffect(type: Effect['type']): string {
  if (type in commandNames) return `send ${commandNames[type]} to`
  return listenerEffectNames[type] ?? notificationNames[type] ?? type
}

/** Formats an effect as it is written in scripts. */
export function formatEffect(effect: Effect): string {
  if (effect.type === 'order') {
    const { kid, count, listener, isStanding } = effect
    const source = listener === 0 ? '' : ` from listener${listener}`
    return `${isStanding ? 'standingOrder' : 'order'} kid${kid} to accept ${count}${source}`
  }
  const fields = Object.entries(fieldFormats).flatMap(([name, format]) => {
    const value: unknown = Reflect.get(effect, name)
    const isOmitted = name === 'listener' && value === 0 && !(effect.type in listenerEffectNames)
    return value === undefined || isOmitted ? [] : [format.replace('%', `${value}`)]
  })
  return [nameEffect(effect.type), ...fields].join(' ')
}
