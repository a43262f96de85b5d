/** The two sides of the step function: what can happen, and what the parent must do or report. */

import type { Status } from '../protocol/statuses.js'
import type { Evidence, Failure, Responses } from './canary/verdict.js'
import type { KidNumber, ListenerNumber } from './numbers.js'
import type { Memory } from './pool/memory.js'
import type { CoreSettings } from './settings.js'
import type { StartRules } from './units/unit-record.js'

/** What happened. Kids and listeners go by number. */
export type Event =
  /** The parent is awake. Told once a second: so the core knows for how long the parent has slept, and looks at its kids. */
  | { type: 'awake' }
  /** The poller says that connections wait. */
  | { type: 'readable'; listener: ListenerNumber }
  /** A whole, well-formed line from a kid. */
  | { type: 'status'; kid: KidNumber; status: Status }
  /** What a kid sent is not a line of the protocol, or no message; `detail` says why, for the log. */
  | { type: 'broke'; kid: KidNumber; reason?: 'bad message'; detail: string }
  /** A kid closed its status pipe, or no longer has its command pipe open. Most likely it is dying. */
  | { type: 'hangup'; kid: KidNumber }
  /**
   * A command could not be written: `full` when the kid does not read its commands, `gone` when its pipe is closed. `seq`
   * is the number of the order if the command was one.
   */
  | { type: 'unsent'; kid: KidNumber; why: 'full' | 'gone'; seq?: number }
  /** The machine had no core for a kid, for so many milliseconds since this was last told. Asked before a kid is blamed. */
  | { type: 'starved'; kid: KidNumber; time: number }
  /** Somebody has stopped a kid, or may do so at any time: a debugger. Asked while it owes an answer. */
  | { type: 'stopped'; kid: KidNumber; bySignal?: boolean }
  /** Somebody wants to know which kids hang now, and not only at the next look. */
  | { type: 'rollCall' }
  /** Somebody who runs the server looks into a kid, which stops it for a while; or has ended that. It may have gone meanwhile. */
  | { type: 'inspected'; kid: KidNumber; on: boolean }
  /** waitpid said that the kid is dead, and its status pipe was read dry. Also said of a kid that could not be spawned. */
  | { type: 'reaped'; kid: KidNumber }
  /** The parent has accepted and closed this many connections, and stopped short for `code` if there is one. */
  | { type: 'shed'; listener: ListenerNumber; count: number; code?: string }
  /** A kid has changed a listener. It was repaired, or could not be; then `code` says why. */
  | ({ type: 'meddled' } & Meddled)
  /** A program has opened a listener. It gets the next number, or has had this one before. */
  | { type: 'opened'; listener: ListenerNumber; depthKnown: boolean }
  /**
   * The program of a kid serves a listener, or no longer does. `atOnce`: the program that closes its
   * server needs the address itself.
   */
  | { type: 'listens'; kid: KidNumber; listener: ListenerNumber; on: boolean; atOnce?: boolean }
  /**
   * The program of a kid forks a worker with this index. `listeners` are those that the kid serves
   * itself. Both they and `rules` count only at the first fork.
   */
  | {
      type: 'fork'
      kid: KidNumber
      index: number
      listeners: readonly ListenerNumber[]
      rules: StartRules
    }
  /** A process of a unit has called `process.send('ready')`. */
  | { type: 'programReady'; kid: KidNumber }
  /** A primary has reaped a worker. `isReplaced`: it has forked another since that one disconnected. */
  | { type: 'workerExit'; kid: KidNumber; isCrash: boolean; isReplaced: boolean }
  /** What is known of the memory now; undefined if it does not limit the pool. */
  | { type: 'memory'; memory: Memory | undefined }
  /** There is no memory for one more kid, and some have been leaving for long. */
  | { type: 'crowded' }
  /** A kid is to be replaced for this reason, by default because somebody who runs the server wants it. It may have gone meanwhile. */
  | { type: 'recycle'; kid: KidNumber; reason?: string }
  /** Somebody who runs the server wants this kid killed now. It may have gone meanwhile. */
  | { type: 'kill'; kid: KidNumber }
  /** Somebody who runs the server wants so many waiting connections closed. */
  | { type: 'turnAway'; listener: ListenerNumber; count: number }
  /** New kids in place of the old, under other settings perhaps. With `check`, after a canary. */
  | { type: 'reload'; settings: CoreSettings; check?: Check | undefined }
  /** Kids have counted so many responses. Their status lines do not show every request. */
  | { type: 'traffic'; lastAt: number; responses: number }
  /** The responses since the canary began. `busiestOld` has given most since the last count. */
  | {
      type: 'responses'
      generation: number
      fresh: Responses
      old: Responses
      failingPath: string
      busiestOld: KidNumber | undefined
    }
  /** The canary passes as soon as it is up. */
  | { type: 'promote' }
  /** The canary ends without a verdict. */
  | { type: 'abortCanary'; why: string }
  /**
   * What are a kid's connections doing? Asked of kids that have some, and not twice at once. The news `client` and `detached`
   * answer it, and `reported` ends the answer.
   */
  | { type: 'ask'; kid: KidNumber }
  /** Another reload waits for this one. So a program that takes as long as it likes to start has had its time. */
  | { type: 'hurry' }
  /** A reload has failed, and new kids of the old generation would load its code too. */
  | { type: 'freeze' }
  /** One kid more, or one less. */
  | { type: 'resize'; by: 1 | -1 }
  /** Let all kids go, and keep the listeners for a later reload. */
  | { type: 'park' }
  /** Another parent serves the listeners from now on: let all kids go, and leave the queue to it. */
  | { type: 'handOver' }
  /** Stop, or make a graceful stop quick; `depths` as in `turn`, for the connections that are still to be served. */
  | { type: 'stop'; graceful: boolean; depths: readonly number[] }
  /**
   * The check phase of a turn of the event loop: every status that had arrived was handled. `depths` says for each
   * listener how many connections wait (at least: 1 stands for "some" where the length is unknown), or a negated errno.
   * Only what `wantsDepth` asks for is looked at.
   */
  | { type: 'turn'; depths: readonly number[] }

/** How a reload proves its release: by a canary of this duration, or with 0 by the short one. */
export interface Check {
  readonly durationMs: number
}

/** A listener that a kid has changed, and what came of it. */
export interface Meddled {
  readonly listener: ListenerNumber
  readonly done: readonly Meddling[]
  /** Why it could not be repaired. */
  readonly code: string | undefined
}

/** What was done to a listener. */
export type Meddling =
  | 'shut' // it listens no longer, or elsewhere
  | 'blocking' // it is in blocking mode, so accept may hang, also in the parent
  | 'backlog' // its queue holds more or less than it should
  | 'SO_LINGER' // closing a connection waits for its client, or resets it
  | 'TCP_DEFER_ACCEPT' // clients that do not speak first are not let in

/** Why a kid was killed. */
export type KillReason =
  | 'accept timeout' // no answer to an order within acceptTimeout
  | 'ready timeout' // no first `idle` within readyTimeout
  | 'connection timeout' // a connection held its slot for longer than connectionTimeout
  | 'hangs' // its event loop did not turn for hangTimeout
  | 'stop timeout' // was to leave and had not after stopTimeout
  | 'protocol' // said what it must not say
  | 'bad message' // sent what is no message where messages are sent
  | 'reads nothing' // its command pipe is full
  | 'closed its pipe' // and lives
  | 'accepts nothing' // answers 0 while others accept from the same queue
  | 'bad listener' // what it holds is no listening socket any more
  | 'failed reload' // not up yet when its generation was given up
  | 'quick stop' // had not gone soon after it was told to drop everything
  | 'asked' // somebody who runs the server has asked for it

/** What a step answers with, in the order in which it is to be done and told. */
export type Effect = Action | News

/** What the parent is to do. */
export type Action =
  /**
   * `standing`: the kid is busy, and the order is for its next free slot. `forQueue`: the order needs
   * no slot, because the kid queues the requests.
   */
  | {
      type: 'order'
      kid: KidNumber
      seq: number
      listener: ListenerNumber
      count: number
      standing: boolean
      forQueue?: true
    }
  | { type: 'watch'; listener: ListenerNumber }
  | { type: 'unwatch'; listener: ListenerNumber }
  | {
      type: 'spawn'
      kid: KidNumber
      index: number
      generation: number
      isPrimary?: boolean
      workerOf?: KidNumber
    }
  | { type: 'leave'; kid: KidNumber }
  | { type: 'quit'; kid: KidNumber }
  | { type: 'pressure'; kid: KidNumber }
  /** Does its event loop turn? */
  | { type: 'ping'; kid: KidNumber }
  | { type: 'report'; kid: KidNumber }
  /** Each response is to be the last of its connection: other kids will serve the next request. */
  | { type: 'closing'; kid: KidNumber }
  /** A few responses are to end their connections, so that their clients reach other kids. */
  | { type: 'rebalance'; kid: KidNumber }
  /** Clients are giving up, so the kid is to serve the newest request first; or that is over. */
  | { type: 'lifo'; kid: KidNumber }
  | { type: 'fifo'; kid: KidNumber }
  /** Others have had free slots while requests waited in this kid. */
  | { type: 'room'; kid: KidNumber }
  /** It is to end its parked connections: the server stops, or too many leaving kids hold nothing else. */
  | { type: 'unpark'; kid: KidNumber; reason: 'stop' | 'too many' }
  | { type: 'kill'; kid: KidNumber; reason: KillReason; detail: string }
  /** Accept and close at most so many connections; event `shed` says how many it were. */
  | { type: 'turnAway'; listener: ListenerNumber; count: number }
  /** No program serves it any more, so clients must be refused. One of them may open it again. */
  | { type: 'shutListener'; listener: ListenerNumber }
  /** `handedOver`: another parent serves it, so it must not be shut down or unlinked. */
  | { type: 'closeListener'; listener: ListenerNumber; handedOver: boolean }
  /** Take another turn soon: there is more to do than one turn allows. */
  | { type: 'again' }

/** News: what has happened. It is only reported, to the log and to the program that embeds the server. */
export type News =
  | { type: 'up'; kid: KidNumber }
  | { type: 'done' | 'cut' | 'skip'; kid: KidNumber; count: number }
  | { type: 'detached'; kid: KidNumber; id: number; text: string }
  | { type: 'client'; kid: KidNumber; seq: number; text: string }
  | { type: 'reported'; kid: KidNumber; count: number }
  /** `idle` of those that are lost were parked. */
  | { type: 'lost'; kid: KidNumber; lost: number; idle: number; unanswered: number; label: string }
  | { type: 'gone'; kid: KidNumber; early: boolean }
  | { type: 'leaving'; kid: KidNumber; reason: string }
  /** It was not up in time, and was asked to end. */
  | { type: 'tooSlow'; kid: KidNumber; detail: string }
  /** A primary is asked to end, because this worker or all of them have crashed during the start. */
  | { type: 'unitFailed'; kid: KidNumber; worker: KidNumber | undefined }
  /** Its event loop has not turned for so many milliseconds, and that is allowed. */
  | { type: 'blocked'; kid: KidNumber; lasted: number }
  | { type: 'shutdownAsked'; kid: KidNumber; graceful: boolean }
  | { type: 'overloadBegan'; held: HeldConnection[] }
  | { type: 'overloadEnded'; lasted: number }
  /** Kids serve the newest request first from now on, or no longer. */
  | { type: 'newestFirst'; on: boolean }
  | { type: 'listenerRests'; listener: ListenerNumber; code: string; kid?: KidNumber }
  /** A listener was changed. If there is a `code`, it could not be repaired, and the server should stop. */
  | ({ type: 'meddled' } & Meddled)
  /** Kids have failed again and again: `early` before they were up, otherwise after. */
  | { type: 'spawnsRest'; rest: number; early: boolean }
  | { type: 'poolFull'; kids: number }
  /** The pool would grow beyond so many kids, but memory does not allow it. Said once. */
  | { type: 'memoryShort'; kids: number; memory: Memory }
  | { type: 'reloaded'; generation: number }
  /** The first of the new kids has failed; the generation is given up. */
  | { type: 'reloadFailed'; generation: number; kid: KidNumber }
  /** Some of the new kids serve, but no further one comes up. Others will be tried. */
  | { type: 'reloadStuck'; generation: number; kid: KidNumber }
  | { type: 'canaryBegan'; generation: number }
  /** The first kid of the release under test serves clients. */
  | { type: 'canaryUp'; generation: number; kid: KidNumber; durationMs: number }
  | ({
      type: 'canaryPassed'
      generation: number
      durationMs: number
      isPromoted: boolean
    } & Evidence)
  /** The output of `kid` may explain the failure. Unless `isBeside`, the new kids still serve. */
  | {
      type: 'canaryFailed'
      generation: number
      failure: Failure
      fresh: Evidence
      old: Evidence
      failingPath: string
      kid: KidNumber | undefined
      isBeside: boolean
    }
  | { type: 'canaryAborted'; generation: number; why: string }
  /** No program listens there any more. */
  | { type: 'unserved'; listener: ListenerNumber }
  | { type: 'resized'; maxKids: number }
  | { type: 'parked' }
  | { type: 'shed'; listener: ListenerNumber; count: number }
  | { type: 'stopped' }

/** What the owner of the parent is told: all news, and these actions once they are done. What could not be done is not told. */
export type ToldEffect = News | Extract<Action, { type: 'order' | 'kill' | 'unpark' }>

/** One of the oldest connections held, for the line that tells of an overload; `age` in milliseconds. */
export interface HeldConnection {
  kid: KidNumber
  age: number
  label: string
}
