/** The events of a preforker. */

/**
 * The events of a server. `kid` is the number of a kid, `listener` the number of a listener, from 0 in the order of
 * `listen`. If a function that listens throws, the error is logged and changes nothing.
 */
export interface PreforkerEvents {
  /** The first kids are up. */
  ready: []
  /** A kid was spawned. It is not up yet. */
  spawn: [{ kid: number; pid: number }]
  /** A kid is up. */
  idle: [{ kid: number }]
  /** A kid was ordered to accept up to `count` connections. `seq` is the number of the order. */
  order: [{ kid: number; seq: number; listener: number; count: number }]
  /** A kid has completed connections. */
  done: [{ kid: number; count: number }]
  /** A kid has ended connections because they reached a limit. */
  cut: [{ kid: number; count: number }]
  /** A kid has closed connections without serving them, because their clients had gone while they waited. */
  skip: [{ kid: number; count: number }]
  /**
   * The parent kills a kid. `reason` is one of the reasons in docs/protocol.md. `stack` has the functions in which it hangs, the
   * innermost first; it is empty if that is not known.
   */
  kill: [{ kid: number; reason: string; detail: string; stack: readonly string[] }]
  /** A kid has ended, by exit code `code` or by `signal`. */
  gone: [
    { kid: number; pid: number | undefined; code: number | null; signal: NodeJS.Signals | null },
  ]
  /** A turn of the parent's event loop in which anything happened has ended. This comes very often. */
  round: []
  /** Overload has begun (`on` is true) or has ended: connections wait, every slot is taken, and no kid may be added. */
  overload: [{ on: boolean }]
  /** The parent has closed connections without serving them, because of overload. */
  shed: [{ listener: number; count: number }]
  /**
   * A kid has died and has taken connections with it: `lost` that it held, of which `idle` waited for their next request,
   * and at most `unanswered` that it may have accepted.
   */
  lost: [{ kid: number; lost: number; idle: number; unanswered: number; label: string }]
  /** The first kid of a reload is being tried on real traffic. `durationMs` is 0 for the default check. */
  canary: [{ generation: number; kid: number; durationMs: number }]
  /** The kids of a reload have taken over. `generation` is their generation. */
  reload: [{ generation: number }]
  /** A reload has failed, and the old kids go on. `reason` is a sentence. */
  reloadFailed: [{ reason: string }]
  /** The server has stopped and every kid has ended. */
  stop: []
}

/** An event's name and its arguments. */
export type PublicEvent = {
  [Name in keyof PreforkerEvents]: [name: Name, ...payload: PreforkerEvents[Name]]
}[keyof PreforkerEvents]
