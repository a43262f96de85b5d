/** What a feature does for one server. The parent calls these functions, and knows nothing else of features. */

import type { Duplex } from 'node:stream'
import type { Event, ToldEffect } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/numbers.js'
import type { Memory } from '../../core/pool/memory.js'
import type { State } from '../../core/scoreboard.js'
import type { ListenAddress } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { KidEnd, Launcher, PartMaker } from '../kids/kid-process.js'
import type { WantedKid } from '../kids/spawn/wanted-kid.js'

/** A listener, and the address in the options that it was opened for. */
export interface KeyedListener {
  readonly key: string
  readonly listener: Listener
}

/** An address whose sockets another program has opened. */
export type HandedAddress = Extract<ListenAddress, { kind: 'fd' | 'handed' }>

/** Listeners that another program has opened. Their descriptors are its own until `keep`. */
export interface Adopted {
  readonly listeners: readonly Listener[]
  keep(): void
  abandon(): void
}

/** What the parent before has left to this one, in an upgrade. Until `answer` it is only lent. */
export interface Handover {
  /** The number of the first kid. */
  readonly firstKid: number
  /** Returns the listeners for an address in the options, once. With `name`, they are called so from now on. */
  claim(key: string, name?: string): Listener[]
  /** Returns all that are left. */
  claimAll(): KeyedListener[]
  /** The socket to the other parent, for features. Whoever takes it closes it. */
  takeSocket(): number | undefined
  /** This parent is up. */
  answer(): void
  /** Closes what was not claimed. `why`: what has gone wrong. */
  discard(why?: string): void
}

/** Something that a kid does for a client. */
export interface Task {
  /** As the kid has written it. */
  readonly text: string
  /** When it began, in milliseconds since 1970, and how long it had waited before, or 0. */
  readonly since: number
  readonly waited: number
}

/** What a kid was doing, for people. */
export interface Occupation {
  /** What it does for its clients. */
  readonly label?: string
  /** The same, each thing by itself. */
  readonly tasks?: readonly Task[]
  /** The functions in which it is, the innermost first. */
  readonly stack?: readonly string[]
  /** The same in words that follow "it was". */
  readonly where?: string
  /** What its process did lately, in such words too. */
  readonly was?: string
  /** Words for the end of the sentence, if that is not known although it should be. */
  readonly missed?: string
}

export interface Attached extends PartMaker {
  /** Looks whether a server can have these options: at the start and at each reload. Returns warnings. @throws UsageError */
  check?(options: Options): readonly string[]
  /** Finds what the parent before has left. @throws UsageError if this release cannot take it over */
  inherit?(): Handover | undefined
  /** Whether sockets were handed in with the start of this process. */
  readonly areHanded?: boolean
  /** Makes listeners of those that these addresses name. @throws ListenError, UsageError */
  adopt?(addresses: readonly HandedAddress[]): Adopted
  /** Opens what it needs, or takes it from the parent before. Comes before the first kid. If it rejects, the server does not start. */
  open?(handover: Handover | undefined): Promise<void>
  /** Its listeners, which the new parent of an upgrade inherits. */
  readonly left?: readonly KeyedListener[]
  /** Leaves what else it has, through this socket, once the new parent asks for it and `ready` has settled. Never rejects. */
  leave?(heir: Duplex, ready: () => Promise<void>): Promise<void>
  /** Another parent has them from now on. */
  handOver?(): void
  /** Only tries the program, beside a server that may have its places. */
  onlyTry?(): void
  /** Kids are about to be started. */
  begin?(): void
  /** The first kids are up. */
  ready?(): void
  /** A listener was opened by a program, or again. */
  opened?(number: ListenerNumber, listener: Listener): void
  /** Returns who starts a kid, if the parent does not. */
  launcherFor?(kid: WantedKid): Launcher | undefined
  spawned?(kid: KidNumber, pid: number): void
  /** The kid is about to be killed. */
  condemned?(kid: KidNumber): void
  /** Comes before the news of what was lost. */
  ended?(kid: KidNumber, end: KidEnd): void
  hear?(news: ToldEffect): void
  /** Sees each event before the core takes it: many thousands a second. */
  see?(state: State, event: Event, now: number): void
  /** Whether a person may stop kids with these options to look at them. Then they are not killed for it. */
  mayPause?(options: Options): boolean
  /** What a kid is doing, if that is asked because of something that has happened. */
  doing?(kid: KidNumber): Occupation | undefined
  /** Whether the kernel has killed a process because memory ran out. Asked of each that ends by SIGKILL of others. */
  wasOutOfMemory?(pid: number): boolean
  /** How much memory there is for kids; undefined if that does not limit the pool. */
  memory?(): Memory | undefined
  /** Has something to do before a reload, or an upgrade. */
  prepare?(what: 'reload' | 'upgrade', options: Options): Promise<void> | undefined
  /** A reload has ended, or was given up. */
  reloaded?(hasSucceeded: boolean): void
  /** Lines for `--check`, where one kid runs. */
  advise?(pid: number, options: Options): string
  /** Called once a second while there are kids. */
  look?(): void
  /** Why no kid could start, if this is the reason. */
  readonly refusal?: Error | undefined
  /** No more is spawned for this generation. */
  forget?(generation: number): void
  /** Opens its log files again by their names. */
  reopen?(): void
  /** How many lines of them were lost. */
  readonly dropped?: number
  /** Every kid has gone. Never rejects, and takes at most a second. */
  close?(): void | Promise<void>
}
