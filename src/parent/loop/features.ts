/** All that the base server knows about features: their hooks, and a few named collaborators. */

import type { LogMessage } from '../../common/log-events.js'
import type { Event, KidEnding, ReportedEffect } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/id-types.js'
import type { KidTimes, LoadReading } from '../../core/pool/load.js'
import type { MemoryReading } from '../../core/pool/memory.js'
import type { StateView } from '../../core/state-view.js'
import type { ListenAddress } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import type { Port } from '../../protocol/kid-settings.js'
import type { Answers, Data, KidAnswerer, ServerStore } from '../../protocol/messaging.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { KidExit, KidLauncher, KidResourceFactory } from '../kids/kid-process.js'
import type { KidSpec } from '../kids/spawn/kid-spec.js'

/** A listener, with the configured address that it was opened for as its key. */
export interface KeyedListener {
  readonly key: string
  readonly listener: Listener
}

/** An address whose sockets were inherited from another program (socket activation). */
export type ActivatedAddress = Extract<ListenAddress, { kind: 'fd' | 'handed' }>

/** Inherited listeners. Their fds are only borrowed until `takeOwnership` is called. */
export interface AdoptedListeners {
  readonly listeners: readonly Listener[]
  takeOwnership(): void
  abandon(): void
}

/**
 * What the old parent passes to this one in an upgrade. It is only borrowed until `confirmTakeover`
 * is called.
 */
export interface Handover {
  /** The number for this parent's first kid. */
  readonly firstKid: number
  /** How many listening workers the old parent's unit has; 0 if none, or if they exit first. */
  readonly listeningWorkerCount: number
  /** The state of features/operations/schedule, if the old parent has a schedule. */
  readonly schedule?: unknown
  readonly oldKids: OldKids
  /** Takes the listeners of a configured address; each can be claimed once. `name` renames them. */
  claimListeners(key: string, name?: string): Listener[]
  /** Takes all remaining listeners. */
  claimAllListeners(): KeyedListener[]
  /** Takes the lock file of `maxPerClient`, if the old parent has one. The caller must close it. */
  takeClientLocks(): number | undefined
  /** Takes the socket to the old parent, for features. The caller must close it. */
  takeSocket(): number | undefined
  /**
   * Returns a new descriptor of the socket that stays connected while the old parent drains, which
   * the caller must close. Undefined if no descriptor is free.
   */
  openLink(): number | undefined
  /** Notifies the old parent that this one is up. */
  confirmTakeover(): void
  /** Closes whatever was not claimed. `why` describes the failure. */
  discard(why?: string): void
}

/** A request or other work that a kid is doing for a client. */
export interface KidTask {
  /** The kid's own description. */
  readonly text: string
  /** When it began, as Unix time in milliseconds, and how long it had been queued before (or 0). */
  readonly startedAt: number
  readonly queuedMs: number
}

/** What a kid was doing, for log messages. */
export interface KidActivity {
  /** A summary of the work for its clients. */
  readonly label?: string
  /** The individual tasks behind `label`. */
  readonly tasks?: readonly KidTask[]
  /** Includes the requests that `tasks` has no room for. */
  readonly runningRequestCount?: number
  /** The JavaScript stack, innermost frame first. */
  readonly stack?: readonly string[]
  /** The stack as a phrase that completes "it was". */
  readonly stackSummary?: string
  /** The recent activity of the process, also as a phrase that completes "it was". */
  readonly processSummary?: string
  /** A suffix for the message that explains why the stack could not be captured. */
  readonly missingStackReason?: string
}

/**
 * The hooks that several features need. Each is called for all features, in the order of the list
 * in src/features/create-preforker.ts. What only one feature needs is a collaborator: see
 * `ServerFeatures`.
 */
export interface ParentFeature extends KidResourceFactory {
  /**
   * Validates the options, at startup and on each reload. Returns warnings.
   * @throws UsageError
   */
  checkOptions?(options: Options): readonly LogMessage[]
  /**
   * Opens the feature's resources, or takes them from the handover, before the first kid is
   * spawned. A rejection fails the start.
   */
  open?(handover: Handover | undefined): Promise<void>
  /** Called just before the first kids are spawned. */
  beforeFirstSpawn?(): void
  /** Called when the first kids are up. */
  onReady?(): void
  /** Called when a kid has exited, before its lost connections are reported. */
  onKidExit?(kid: KidNumber, end: KidExit, ending: KidEnding): void
  /** Receives each notification of the core. Some are sent for every connection. */
  onEvent?(event: ReportedEffect): void
  /** Called once a second. */
  onTick?(): void
  /** What a kid is doing, if known. Used to explain a kill, a death or a blocked kid. */
  getKidActivity?(kid: KidNumber): KidActivity | undefined
  /** Runs before a reload or an upgrade, which waits for the returned promise. */
  prepareChange?(change: 'reload' | 'upgrade', options: Options): Promise<void> | undefined
  /** Called when a reload has finished or was abandoned. */
  onReloadEnded?(hasSucceeded: boolean): void
  /** Called when all kids have exited. Never rejects, and takes at most a few seconds. */
  close?(): void | Promise<void>
}

/** The hooks that only notify a feature. An exception in one is logged, and serving goes on. */
export const notificationHooks = [
  'onReady',
  'onKidExit',
  'onEvent',
  'onTick',
  'getKidActivity',
  'onReloadEnded',
] as const satisfies readonly (keyof ParentFeature)[]

/** A server's features: their hooks, and the collaborators that the base server calls by name. */
export interface ServerFeatures {
  readonly hooks: readonly ParentFeature[]
  /**
   * Returns the handover from an old parent, if any.
   * @throws UsageError if it is incompatible with this release
   */
  readonly takeHandover?: () => Handover | undefined
  readonly socketActivation?: SocketActivation
  readonly memory?: MemoryLimits
  readonly load?: LoadReader
  readonly listenerGuard?: ListenerWatcher
  readonly apps?: AppSupport
  readonly processActivity?: ProcessActivitySampler
  readonly timings?: StepObserver
  readonly accessLog?: ReopenableLog | undefined
  readonly messaging?: ServerMessaging
  readonly oldParent?: DrainingParent
}

/** The parent that an upgrade has replaced. Implemented in features/operations/service. */
export interface DrainingParent {
  /** Does nothing if there is no such parent. */
  requestStop(graceful: boolean): void
  /** Resolves when this parent need not stay for that one any longer. */
  waitForExit(): Promise<void>
}

/** Implemented in features/serving/listeners/socket-activation. */
export interface SocketActivation {
  /** Whether this process was started with activated sockets. */
  readonly hasActivatedSockets: boolean
  /**
   * Turns the inherited sockets of these addresses into listeners.
   * @throws ListenError, UsageError
   */
  adoptSockets(addresses: readonly ActivatedAddress[]): AdoptedListeners
}

/** How a reload was requested. `restore` starts the kids again after a failed upgrade. */
export type ReloadKind = 'normal' | 'forced' | 'rollback' | 'restore'

/** How a reload gets the memory for its new kids. */
export interface ReloadMemoryPlan {
  /** Whether all old kids must exit before the first new one starts. */
  readonly drainsFirst: boolean
}

/** Implemented in features/monitoring/memory. */
export interface MemoryLimits {
  /** The memory available to kids; undefined if memory does not limit the pool. */
  readMemory(): MemoryReading | undefined
  /**
   * Called before a reload or a rollback.
   * @throws UsageError if a normal reload cannot fit
   */
  checkReload(options: Options, kind: ReloadKind): ReloadMemoryPlan
  /**
   * Whether the OOM killer killed a process. Called for each SIGKILL that the parent did not send.
   */
  wasOutOfMemory(pid: number): boolean
}

/** Implemented in features/monitoring/autoscaling. */
export interface LoadReader {
  readLimits(): Omit<LoadReading, 'timesByKid'>
  /** Undefined if this system or this kid does not provide them. */
  readKidTimes(kid: KidNumber): KidTimes | undefined
}

/** Implemented in features/serving/listeners/guard. */
export interface ListenerWatcher {
  /** Called when an app has opened or reopened a listener. */
  watchListener(number: ListenerNumber, listener: Listener): void
}

/** Implemented in features/serving/apps. */
export interface AppSupport {
  /** Returns a launcher if a node:cluster primary spawns this kid instead of the parent. */
  launcherFor(kid: KidSpec): KidLauncher | undefined
  onKidSpawned(kid: KidNumber, pid: number): void
  readonly ports: PortGuard
  /** The error of an app's failed `listen()`, which explains why no kid could start. */
  readonly listenError: Error | undefined
}

/** Implemented in features/monitoring/stacks/process-activity.ts. */
export interface ProcessActivitySampler {
  /** Called just before a kid is killed, while its process can still be read. */
  sampleKid(kid: KidNumber): void
}

/** Implemented in features/monitoring/metrics/timings.ts. */
export interface StepObserver {
  /** Observes each event before the core handles it, many thousand times per second. */
  beforeStep(state: StateView, event: Event, now: number): void
}

/** The count of a log's lost lines, which survives an upgrade. */
export interface LostLineCounter {
  /** How many lines were dropped. */
  readonly droppedLines: number
  /** Counts lines that the old parent has lost. They are reported after the next write. */
  addLostLines(lines: number, cause: string): void
  /** Passes all unreported losses to `send`, now and later. Those that it refuses stay here. */
  forwardLostLines(send: (lines: number, cause: string) => boolean): void
}

/** How far a log has come with writing its lines. Implemented by `LineWriter`. */
export interface WriteProgress {
  readonly isWriting: boolean
  readonly lastProgressAt: number
  readonly writeSize: number
  useSmallWrites(): void
}

/** Implemented in features/monitoring/access-log. */
export interface ReopenableLog {
  /** Reopens the file after a rotation. */
  reopen(): void
  readonly lostLines: LostLineCounter
  /** What a stop waits for, if the reader is slow. */
  readonly writers?: readonly WriteProgress[]
}

/** Implemented in features/serving/messages. `Preforker` documents the members. */
export interface ServerMessaging {
  send(kid: number, type: string, data: Data): boolean
  broadcast(type: string, data: Data): boolean
  ask(kid: number, type: string, data: Data, options?: { timeout?: number }): Promise<Data>
  askAll(type: string, data: Data, options?: { timeout?: number }): Promise<Answers>
  answer(type: string, answerer: KidAnswerer): void
  readonly store: ServerStore
}

/** What a new parent needs to know about the kids of the old one. */
export interface OldKids {
  /** The ports that the new kids must open. */
  readonly ports: readonly Port[]
  /** Whether they serve until the new parent is up. */
  readonly areServing: boolean
}

/** Keeps a reload or an upgrade from succeeding without the ports of the old kids. */
export interface PortGuard {
  /** Returns the required ports. `options` are those of a reload, and undefined in an upgrade. */
  beforeChange(isForced: boolean, options?: Options): readonly Port[]
  /** Names the ports that keep a starting kid from being up, once its app has opened any. */
  describeWaitOf(kid: KidNumber): string | undefined
  /**
   * Undefined if the kids that are up have the required ports. Rejects with a KidError after
   * `readyTimeout`, or when `givesUp` says so.
   */
  waitForPorts(givesUp: (waitedMs: number) => boolean): Promise<void> | undefined
  /** The same in a new parent whose kids are up. A failure stops the server. */
  waitBeforeTakeover(): Promise<void>
}
