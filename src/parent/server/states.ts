/** The states of a server, and what each signal and command does in each of them. Pure. */

/**
 * The stages of a server's life. It only moves forward through this list, and may skip stages. The
 * core's `Phase` is something else: the progress of the accept round within these stages.
 */
const lifecycleStages = [
  'new',
  'starting',
  'serving',
  'stopDelay',
  'draining',
  'quitting',
  'stopped',
] as const
export type LifecycleStage = (typeof lifecycleStages)[number]

/** The stage after a request to move to `next`. A graceful stop never slows down a quick one. */
export function advanceStage(stage: LifecycleStage, next: LifecycleStage): LifecycleStage {
  return lifecycleStages.indexOf(next) > lifecycleStages.indexOf(stage) ? next : stage
}

/** The stages, with `serving` divided by what the server is doing. */
export const serverStates = [
  'new',
  'starting',
  'running',
  'reloading',
  'canary', // a reload is testing its release on real traffic
  'upgrading',
  'parked', // no kids, but the listeners stay open
  'stopDelay', // a graceful stop waits for load balancers and for TCP handshakes
  'draining', // a graceful stop, or a handover to a new parent
  'quitting', // a quick stop
  'stopped',
] as const
export type ServerState = (typeof serverStates)[number]

/** What a server is doing with its kids. These can overlap: an upgrade may park the server. */
export interface ServerActivity {
  /** The reload, rollback or upgrade in progress. */
  readonly change: 'reload' | 'rollback' | 'upgrade' | undefined
  readonly hasCanary: boolean
  /** The server is parked, and no reload is about to resume it. */
  readonly isParked: boolean
}

export function serverStateOf(
  stage: LifecycleStage,
  { change, hasCanary, isParked }: ServerActivity,
): ServerState {
  if (stage !== 'serving') return stage
  if (isParked) return 'parked'
  if (hasCanary) return 'canary'
  if (change === undefined) return 'running'
  return change === 'upgrade' ? 'upgrading' : 'reloading'
}

/** Whether the server has started, and is neither parked nor stopping. */
export function isRunning(state: ServerState): boolean {
  return state === 'running' || state === 'reloading' || state === 'canary' || state === 'upgrading'
}

/** Whether the server has begun to stop, for any reason. */
export function isStopping(state: ServerState): boolean {
  return serverStates.indexOf(state) >= serverStates.indexOf('stopDelay')
}

/** Whether the server is in a stop that can still be made quick. */
export function isStoppingGracefully(state: ServerState): boolean {
  return state === 'stopDelay' || state === 'draining'
}

type RequestOutcome =
  | 'run'
  | 'queue' // the `ChangeQueue` runs it after the reload or upgrade in progress
  | 'defer' // a signal that is replayed once the server is up
  | 'refuse' // a command that fails with an error
  | 'ignore'

const [run, queue, defer, refuse, ignore] = ['run', 'queue', 'defer', 'refuse', 'ignore'] as const

/** One outcome for each of `States`. */
type OutcomesFor<States> = { readonly [Index in keyof States]: RequestOutcome }

// biome-ignore format: a table
const outcomesByRequest = {
  //          new     starting running reloading canary  upgrading parked  stopDelay draining quitting stopped
  SIGTERM:   [run,    run,     run,    run,      run,    run,      run,    ignore,   ignore,  ignore,  ignore],
  SIGINT:    [run,    run,     run,    run,      run,    run,      run,    ignore,   ignore,  ignore,  ignore],
  SIGQUIT:   [run,    run,     run,    run,      run,    run,      run,    run,      run,     ignore,  ignore],
  SIGHUP:    [defer,  defer,   run,    queue,    queue,  queue,    run,    ignore,   ignore,  ignore,  ignore],
  SIGUSR1:   [run,    run,     run,    run,      run,    run,      run,    run,      run,     run,     run],
  SIGUSR2:   [defer,  defer,   run,    queue,    queue,  ignore,   run,    ignore,   ignore,  ignore,  ignore],
  SIGTTIN:   [defer,  defer,   run,    run,      run,    run,      ignore, ignore,   ignore,  ignore,  ignore],
  SIGTTOU:   [defer,  defer,   run,    run,      run,    run,      ignore, ignore,   ignore,  ignore,  ignore],
  SIGWINCH:  [defer,  defer,   run,    run,      run,    run,      ignore, ignore,   ignore,  ignore,  ignore],
  stop:      [run,    run,     run,    run,      run,    run,      run,    ignore,   run,     run,     run],
  reload:    [refuse, run,     run,    queue,    queue,  queue,    run,    refuse,   refuse,  refuse,  refuse],
  rollback:  [refuse, run,     run,    queue,    run,    queue,    run,    refuse,   refuse,  refuse,  refuse],
  promote:   [refuse, refuse,  refuse, refuse,   run,    refuse,   refuse, refuse,   refuse,  refuse,  refuse],
  upgrade:   [run,    run,     run,    queue,    queue,  queue,    run,    refuse,   refuse,  refuse,  refuse],
  park:      [refuse, run,     run,    run,      run,    run,      refuse, run,      refuse,  refuse,  refuse],
  resume:    [refuse, refuse,  refuse, refuse,   refuse, refuse,   run,    refuse,   refuse,  refuse,  refuse],
  resize:    [refuse, run,     run,    run,      run,    run,      refuse, run,      refuse,  refuse,  refuse],
  shed:      [refuse, run,     run,    run,      run,    run,      refuse, run,      refuse,  refuse,  refuse],
} satisfies Record<string, OutcomesFor<typeof serverStates>>

/** A signal, or a command of `preforkd ctl`. */
type ServerRequest = keyof typeof outcomesByRequest

export function outcomeOf(request: ServerRequest, state: ServerState): RequestOutcome {
  return outcomesByRequest[request][serverStates.indexOf(state)] as RequestOutcome
}
