/** Reads the pending timers of this process. Node.js itself only reports how many exist. */

import type { Runtime } from 'node:inspector'
import { loadBuiltinModule } from '../../../../../common/builtins.js'
import { kidTimerMark } from '../../../../../kid/runtime/loop/kid-io.js'

/** Node.js keeps all timers with the same delay in one circular list. */
interface TimerListNode {
  readonly _idlePrev: TimerListNode | null
}

export type TimerLists = Readonly<Record<number, TimerListNode>>

/** The fields of a Timeout object. Times are milliseconds on the clock of the event loop. */
export interface Timer extends TimerListNode {
  hasRef(): boolean
  /** Set for an interval. */
  readonly _repeat: number | null
  /** When it was set or refreshed, or when an interval last fired. */
  readonly _idleStart: number
  /** The delay, or -1 if it was cleared before it fired. */
  readonly _idleTimeout: number
  readonly _onTimeout: (() => void) | null | undefined
  readonly _timerArgs: readonly unknown[] | undefined
}

/** Taken before the app can replace them. */
const { setTimeout, clearTimeout } = globalThis

const exchangeKey = 'preforkd.timerLists'

/**
 * Takes `timerListMap` from the closure of Node.js's Timeout class, with an inspector session
 * inside this process. That costs a few milliseconds once, where a wrapper around setTimeout()
 * would cost every call. Returns undefined without an inspector, as under `--permission`.
 */
export function findTimerLists(): TimerLists | undefined {
  const exchange: { Timeout: unknown; lists?: TimerLists } = { Timeout: probeTimer().constructor }
  Reflect.set(globalThis, Symbol.for(exchangeKey), exchange)
  try {
    copyTimerLists(`globalThis[Symbol.for('${exchangeKey}')]`)
  } catch {
    // The caller falls back to counting timers.
  }
  Reflect.deleteProperty(globalThis, Symbol.for(exchangeKey))
  return exchange.lists
}

/** `exchange` is an expression. A session in the same thread responds synchronously. */
function copyTimerLists(exchange: string): void {
  const session = new (loadBuiltinModule('inspector').Session)()
  const call = <Result>(method: string, parameters: object): Result => {
    let response: unknown
    session.post(method, parameters, (_, result) => {
      response = result
    })
    return response as Result
  }
  const propertiesOf = (object: Runtime.RemoteObject | undefined) =>
    call<Runtime.GetPropertiesReturnType>('Runtime.getProperties', {
      objectId: object?.objectId,
      ownProperties: true,
    })
  session.connect()
  try {
    const expression = `${exchange}.Timeout`
    const timeoutClass = call<Runtime.EvaluateReturnType>('Runtime.evaluate', { expression }).result
    const scopes = propertiesOf(timeoutClass).internalProperties?.find(
      ({ name }) => name === '[[Scopes]]',
    )
    for (const scope of propertiesOf(scopes?.value).result) {
      const lists = propertiesOf(scope.value).result.find(({ name }) => name === 'timerListMap')
      if (lists === undefined) continue
      call('Runtime.callFunctionOn', {
        objectId: lists.value?.objectId,
        functionDeclaration: `function () { ${exchange}.lists = this }`,
      })
      return
    }
  } finally {
    session.disconnect()
  }
}

/** The app's ref'd timers and intervals of one list, in the order of their expiry. */
export function* timersInList(list: TimerListNode): Generator<Timer> {
  for (let link = list._idlePrev; link !== null && link !== list; link = link._idlePrev) {
    const timer = link as Timer
    if (timer._onTimeout && timer.hasRef() && timer._timerArgs?.[0] !== kidTimerMark) yield timer
  }
}

/** Add this to a time of `performance.now()` to compare it with the fields of a timer. */
export function timerClockOffsetMs(): number {
  return probeTimer()._idleStart - performance.now()
}

function probeTimer(): Timer {
  const probe = setTimeout(() => {}, 1)
  clearTimeout(probe)
  return probe as unknown as Timer
}
