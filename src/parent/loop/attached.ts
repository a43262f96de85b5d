/**
 * The hooks through which a feature takes part in a server. The parent knows nothing else about
 * features.
 */

import type { Duplex } from 'node:stream'
import type { Event, ReportedEffect } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/numbers.js'
import type { MemoryReading } from '../../core/pool/memory.js'
import type { State } from '../../core/state.js'
import type { ListenAddress } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { KidExit, KidPartFactory, Launcher } from '../kids/kid-process.js'
import type { KidSpec } from '../kids/spawn/kid-spec.js'

/** A listener, with the configured address that it was opened for as its key. */
export interface KeyedListener {
  readonly key: string
  readonly listener: Listener
}

/** An address whose sockets were inherited from another program (socket activation). */
export type ActivatedAddress = Extract<ListenAddress, { kind: 'fd' | 'handed' }>

/** Inherited listeners. Their fds are only borrowed until `keep` is called. */
export interface AdoptedListeners {
  readonly listeners: readonly Listener[]
  keep(): void
  abandon(): void
}

/**
 * What the old parent passes to this one in an upgrade. It is only borrowed until `answer` is
 * called.
 */
export interface Handover {
  /** The number for this parent's first kid. */
  readonly firstKid: number
  /** How many listening workers the old parent's unit has; 0 if none or unknown. */
  readonly workers: number
  /** Takes the listeners of a configured address; each can be claimed once. `name` renames them. */
  claim(key: string, name?: string): Listener[]
  /** Takes all remaining listeners. */
  claimAll(): KeyedListener[]
  /** Takes the socket to the old parent, for features. The caller must close it. */
  takeSocket(): number | undefined
  /** Notifies the old parent that this one is up. */
  answer(): void
  /** Closes whatever was not claimed. `why` describes the failure. */
  discard(why?: string): void
}

/** A request or other work that a kid is doing for a client. */
export interface Task {
  /** The kid's own description. */
  readonly text: string
  /** When it began, as Unix time in milliseconds, and how long it had been queued before (or 0). */
  readonly since: number
  readonly waited: number
}

/** What a kid was doing, for log messages. */
export interface KidActivity {
  /** A summary of the work for its clients. */
  readonly label?: string
  /** The individual tasks behind `label`. */
  readonly tasks?: readonly Task[]
  /** The JavaScript stack, innermost frame first. */
  readonly stack?: readonly string[]
  /** The stack as a phrase that completes "it was". */
  readonly where?: string
  /** The recent activity of the process, also as a phrase that completes "it was". */
  readonly was?: string
  /** A suffix for the message that explains why the stack could not be captured. */
  readonly missed?: string
}

export interface Attached extends KidPartFactory {
  /** Validates the options, at startup and on each reload. Returns warnings. @throws UsageError */
  check?(options: Options): readonly string[]
  /**
   * Returns the handover from an old parent, if any. @throws UsageError if it is incompatible with
   * this release
   */
  inherit?(): Handover | undefined
  /** Whether this process was started with activated sockets. */
  readonly hasActivatedSockets?: boolean
  /**
   * Turns the inherited sockets of these addresses into listeners. @throws ListenError, UsageError
   */
  adopt?(addresses: readonly ActivatedAddress[]): AdoptedListeners
  /**
   * Opens the feature's resources, or takes them from the handover, before the first kid is
   * spawned. A rejection fails the start.
   */
  open?(handover: Handover | undefined): Promise<void>
  /** The feature's own listeners, which the new parent inherits in an upgrade. */
  readonly handoverListeners?: readonly KeyedListener[]
  /**
   * Sends the feature's other state over the socket, once the new parent requests it and `ready`
   * has settled. Never rejects.
   */
  sendToNewParent?(newParent: Duplex, ready: () => Promise<void>): Promise<void>
  /** The new parent now owns the feature's resources. */
  handOver?(): void
  /** Enables trial mode (`--check`): a running server may be using the same addresses and files. */
  enableTrialMode?(): void
  /** Called just before the first kids are spawned. */
  begin?(): void
  /** Called when the first kids are up. */
  ready?(): void
  /** Called when a program has opened or reopened a listener. */
  opened?(number: ListenerNumber, listener: Listener): void
  /** Returns a launcher if another process spawns this kid instead of the parent. */
  launcherFor?(kid: KidSpec): Launcher | undefined
  spawned?(kid: KidNumber, pid: number): void
  /** Called just before a kid is killed. */
  beforeKill?(kid: KidNumber): void
  /** Called when a kid has exited, before its lost connections are reported. */
  ended?(kid: KidNumber, end: KidExit): void
  onEvent?(event: ReportedEffect): void
  /**
   * Observes each event before the core handles it. This is a hot path: many thousand calls per
   * second.
   */
  beforeStep?(state: State, event: Event, now: number): void
  /**
   * Whether a debugger may pause kids with these options. If so, they are not killed for being
   * paused.
   */
  mayPause?(options: Options): boolean
  /** What a kid is doing, if known. Used to explain a kill, a death or a blocked kid. */
  getKidActivity?(kid: KidNumber): KidActivity | undefined
  /**
   * Whether the OOM killer killed a process. Called for each SIGKILL that the parent did not send.
   */
  wasOutOfMemory?(pid: number): boolean
  /** The memory available to kids; undefined if memory does not limit the pool. */
  memory?(): MemoryReading | undefined
  /** Runs before a reload or an upgrade, which waits for the returned promise. */
  prepare?(change: 'reload' | 'upgrade', options: Options): Promise<void> | undefined
  /** Called when a reload has finished or was abandoned. */
  reloaded?(hasSucceeded: boolean): void
  /** Advice for the output of `--check`, which runs a single kid. */
  advise?(pid: number, options: Options): string
  /** Called once a second while there are kids. */
  onTick?(): void
  /** The error for a failed start, if this feature knows why no kid could start. */
  readonly startError?: Error | undefined
  /** Called when a generation will get no more kids, so that its resources can be freed. */
  forget?(generation: number): void
  /** Reopens the feature's log files after a rotation. */
  reopen?(): void
  /** How many lines of those log files were dropped. */
  readonly dropped?: number
  /** Called when all kids have exited. Never rejects, and takes at most a second. */
  close?(): void | Promise<void>
}
