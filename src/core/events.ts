/** The inputs (events) and outputs (actions and notifications) of the step function. */

import type { Status } from '../protocol/statuses.js'
import type { KidNumber, ListenerNumber } from './id-types.js'
import type { LoadReading } from './pool/load.js'
import type { MemoryReading } from './pool/memory.js'
import type { ConnectionCounts } from './rollout/connection-evidence.js'
import type { CheckResult } from './rollout/rollout-record.js'
import type { RolloutStrategy } from './rollout/strategies.js'
import type {
  CanaryEvidence,
  CanaryFailure,
  ReleaseStats,
  ResponseCounts,
} from './rollout/verdict.js'
import type { CoreSettings } from './settings.js'
import type { UnitStartRules } from './units/unit-record.js'

/** An input of the state machine. Kids and listeners are identified by number. */
export type Event =
  /**
   * The once-per-second tick. The core uses it to detect a suspended parent and to check on kids.
   */
  | { type: 'tick' }
  /** The poller reports that the listener has pending connections. */
  | { type: 'readable'; listener: ListenerNumber }
  /** A well-formed status from a kid. `recordedAt` is set if it comes from the kid's journal. */
  | {
      type: 'status'
      kid: KidNumber
      status: Status
      isObserved?: boolean
      recordedAt?: number | undefined
    }
  /** A kid sent an invalid protocol line or message. `detail` is the explanation for the log. */
  | {
      type: 'protocolViolation'
      kid: KidNumber
      reason?: 'bad message' | 'public port'
      detail: string
    }
  /** A kid closed its status pipe or its command pipe. Most likely it is exiting. */
  | { type: 'hangup'; kid: KidNumber }
  /**
   * A command could not be written: `full` if the kid does not read its pipe, `gone` if the pipe is
   * closed. `seq` is set if the command was an order.
   */
  | { type: 'unsent'; kid: KidNumber; reason: 'full' | 'gone'; seq?: number }
  /**
   * The kid waited `cpuWaitMs` ms for a CPU since the last such event. Measured before a kid is
   * killed.
   */
  | { type: 'starved'; kid: KidNumber; cpuWaitMs: number }
  /** A kid that owes an answer is stopped by a signal, or has a debugger that may pause it. */
  | { type: 'stopped'; kid: KidNumber; bySignal?: boolean }
  /** Pings the kids now instead of at the next tick, to find out which ones are blocked. */
  | { type: 'pingAll' }
  /**
   * An operator started or finished inspecting a kid, which pauses it. The kid may already be gone.
   */
  | { type: 'inspected'; kid: KidNumber; on: boolean }
  /**
   * waitpid() reported the kid's exit, and its status pipe is drained. Also sent if the spawn
   * failed. `ending` is the result of `classifyEnding`.
   */
  | { type: 'reaped'; kid: KidNumber; ending: KidEnding; runningRequestCount?: number | undefined }
  /** Precedes `reaped` if the kid has finished and `autoRestart` is `off` or `always`. */
  | { type: 'succeeded'; kid: KidNumber }
  /**
   * The parent accepted and closed `count` connections. `code` is the errno that stopped it early.
   */
  | { type: 'shed'; listener: ListenerNumber; count: number; code?: string }
  /** A kid tampered with a listener. `code` is set if the repair failed. */
  | ({ type: 'listenerTampered' } & TamperReport)
  /** An app opened a listener. It gets the next number, or the one that it had before. */
  | { type: 'opened'; listener: ListenerNumber; depthKnown: boolean; port?: number | undefined }
  /** An app needs this listener's port for another address, so shut it although kids hold it. */
  | { type: 'listenerVacated'; listener: ListenerNumber }
  /**
   * A kid's app started or stopped serving a listener. `atOnce`: shut the listener immediately,
   * because the app that closed its server needs the address.
   */
  | {
      type: 'listeningChanged'
      kid: KidNumber
      listener: ListenerNumber
      on: boolean
      atOnce?: boolean
    }
  /**
   * A kid's app forks a worker with this index. `listeners` are the ones that the kid serves
   * itself. `listeners` and `rules` are used only at the first fork.
   */
  | {
      type: 'fork'
      kid: KidNumber
      index: number
      listeners: readonly ListenerNumber[]
      rules: UnitStartRules
    }
  /** A process of a unit has called `process.send('ready')`. */
  | { type: 'appReady'; kid: KidNumber }
  /**
   * A primary has reaped a worker. `isReplaced`: it has forked a new worker since that one
   * disconnected.
   */
  | { type: 'workerExit'; kid: KidNumber; isCrash: boolean; isReplaced: boolean }
  /** The latest memory reading; undefined if memory does not limit the pool. */
  | { type: 'memory'; memory: MemoryReading | undefined }
  | ({ type: 'load' } & LoadReading)
  /** How many kids `ulimit -u` and `pids.max` allow; undefined if no limit is within reach. */
  | { type: 'taskLimit'; kidsThatFit: number | undefined }
  /** There is no memory for another kid, while some kids have been draining for a long time. */
  | { type: 'noMemoryForKid' }
  /**
   * Replace a kid, which may already be gone. Only the memory guards give a `reason`. There is an
   * `urgency` if the kid is about to crash: `drain first` if its successor does not fit beside it.
   */
  | { type: 'recycle'; kid: KidNumber; reason?: string; urgency?: 'now' | 'drain first' }
  /** A kid has exceeded `killRss`. */
  | { type: 'overMemoryLimit'; kid: KidNumber; detail: string }
  /** An operator wants this kid killed now. The kid may already be gone. */
  | { type: 'kill'; kid: KidNumber }
  /** An operator wants `count` waiting connections closed. */
  | { type: 'shedConnections'; listener: ListenerNumber; count: number }
  /**
   * Replace all kids, possibly with new settings. With `check`, a canary runs first. With
   * `drainsFirst`, which excludes a check, all old kids exit before a new one starts.
   */
  | {
      type: 'reload'
      settings: CoreSettings
      check?: CanaryCheck | undefined
      drainsFirst?: boolean
    }
  /** The response count from the kids' scoreboard. Status lines do not show every request. */
  | { type: 'traffic'; lastAt: number; responses: number }
  /**
   * Response counts since the canary began. `busiestOldKid` sent the most since the previous event.
   */
  | {
      type: 'responses'
      generation: number
      candidate: ResponseCounts
      old: ResponseCounts
      baselineFailureRate: number
      failingPath: string
      busiestOldKid: KidNumber | undefined
    }
  /** The same for kids without status codes: how their connections have ended. */
  | {
      type: 'connectionCounts'
      generation: number
      candidate: ConnectionCounts
      old: ConnectionCounts
      baselineFailureRate: number
    }
  /** Makes the canary pass as soon as it is up. */
  | { type: 'promote' }
  /** Ends the canary without a verdict. */
  | { type: 'abortCanary'; reason: string }
  /**
   * Requests a report on a kid's connections, if it has any and no report is pending. The answer is
   * a series of `client` and `detached` notifications, terminated by `reported`.
   */
  | { type: 'ask'; kid: KidNumber }
  /**
   * Another reload is waiting for this one, so apps may no longer take unlimited time to start.
   */
  | { type: 'reloadQueued' }
  /** A reload failed, and new kids of the old generation would load the rejected code too. */
  | { type: 'freeze'; thawsOnStart?: boolean }
  /** Starts a run of a scheduled job. */
  | { type: 'run' }
  /** Adds or removes one kid. */
  | { type: 'resize'; by: 1 | -1 }
  /** Drains all kids, but keeps the listeners open for a later reload. */
  | { type: 'park' }
  /** The same for an upgrade, in which one copy may first keep serving: see kids/predrain.ts. */
  | { type: 'parkAfterPredrain' }
  /** The present kids drain without that wait, because their replacement is urgent. */
  | { type: 'skipPredrain' }
  /** A reload, rollback or upgrade has ended, and the kids that it has left may wait again. */
  | { type: 'changeEnded' }
  /** An upgrade has begun to start a new parent, or has ended. */
  | { type: 'upgrading'; on: boolean }
  /**
   * A new parent now serves the listeners: drain all kids, and leave the backlog to that parent.
   */
  | { type: 'handOver' }
  /** SIGINT is about to stop the server. */
  | { type: 'interrupt' }
  /**
   * Begins a stop, or turns a graceful stop into a quick one. `backlogLengths` is as in `turn`, and
   * determines how many connections are still served. With `forbidsSpawns`, no kid is replaced to
   * serve them.
   */
  | { type: 'stop'; graceful: boolean; backlogLengths: readonly number[]; forbidsSpawns?: boolean }
  /**
   * The check phase of an event loop turn, after all received statuses were handled.
   * `backlogLengths` has the backlog length of each listener (1 means "some" if the length is
   * unknown), or a negated errno. Only the entries for which `needsBacklogLength` is true are read.
   */
  | { type: 'turn'; backlogLengths: readonly number[] }

/** How a reload tests its release: with a canary of this duration, or the default check if 0. */
export interface CanaryCheck {
  readonly durationMs: number
  /** Refuse a release that has not passed, where the old release can still be kept. */
  readonly isStrict?: boolean | undefined
}

/** A listener that a kid has tampered with, and the result of the repair. */
export interface TamperReport {
  readonly listener: ListenerNumber
  readonly done: readonly ListenerTampering[]
  /** The errno of a failed repair. */
  readonly code: string | undefined
}

/** A way in which a kid can tamper with a listener. */
export type ListenerTampering =
  | 'shut' // no longer listens, or listens on another address
  | 'blocking' // O_NONBLOCK is off, so accept() may block, also in the parent
  | 'backlog' // the backlog limit was changed
  | 'SO_LINGER' // close() waits for the client, or resets the connection
  | 'TCP_DEFER_ACCEPT' // clients that do not send first are not accepted

/** How a kid has ended: see kids/ending.ts. */
export type KidEnding =
  | 'requested' // the parent, an operator or its cluster primary has ended it, or it has recycled
  | 'finished' // it has exited with code 0, and nobody had asked for that
  | 'startFailed' // it has exited, or was given up on, before it was up
  | 'crashed' // it has failed after it was up, or was killed for a fault

/** Why a kid was killed. */
export type KillReason =
  | 'accept timeout' // no answer to an order within acceptTimeout
  | 'ready timeout' // no first `idle` within readyTimeout
  | 'connection timeout' // a connection held its slot for longer than connectionTimeout
  | 'hangs' // its event loop did not turn for hangTimeout
  | 'memory limit' // its resident memory exceeded killRss
  | 'stop timeout' // still draining after stopTimeout
  | 'protocol' // violated the protocol
  | 'bad message' // sent invalid data on the message channel
  | 'reads nothing' // its command pipe is full
  | 'closed its pipe' // but did not exit
  | 'accepts nothing' // answers 0 while other kids accept from the same backlog
  | 'bad listener' // its fd is no longer a listening socket
  | 'public port' // its app asks for loopback, on a port that has to stay public
  | 'failed reload' // not up yet when its generation was abandoned
  | 'quick stop' // did not exit promptly after `quit`
  | 'asked' // an operator requested it

/** An output of a step. Effects must be performed and reported in order. */
export type Effect = Action | Notification

/** An operation for the parent to perform. */
export type Action =
  /**
   * `isStanding`: the order is for the kid's next free slots. `forQueue`: the order
   * needs no slot, because the kid queues the requests.
   */
  | {
      type: 'order'
      kid: KidNumber
      seq: number
      listener: ListenerNumber
      count: number
      isStanding: boolean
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
  /** Checks whether the kid's event loop is turning. */
  | { type: 'ping'; kid: KidNumber }
  | { type: 'report'; kid: KidNumber }
  /**
   * The kid should close each connection after its response, so that other kids get the next
   * request.
   */
  | { type: 'closing'; kid: KidNumber }
  /** The kid should close a few keep-alive connections, so that their clients reach other kids. */
  | { type: 'rebalance'; kid: KidNumber }
  /** The kid should close its idle connections, except those that were used last. */
  | { type: 'trim'; kid: KidNumber }
  /** The kid should leave if it has nothing but idle keep-alive connections. */
  | { type: 'retire'; kid: KidNumber }
  /** The kid is about to be recycled, so it should close each connection after its response. */
  | { type: 'finish'; kid: KidNumber }
  /** The kid has reached `maxAge`. It should abort `kid.signal`, but has no deadline. */
  | { type: 'expire'; kid: KidNumber }
  /** The kid should keep serving, and report when its present connections and work have ended. */
  | { type: 'predrain'; kid: KidNumber; timeoutMs: number }
  /** `lifo`: clients are giving up, so serve the newest request first. `fifo` ends that mode. */
  | { type: 'lifo'; kid: KidNumber }
  | { type: 'fifo'; kid: KidNumber }
  /** Other kids had free slots while requests were waiting in this kid. */
  | { type: 'room'; kid: KidNumber }
  /**
   * The kid should close its parked connections, because the server is stopping or too many
   * draining kids have only parked connections left.
   */
  | { type: 'unpark'; kid: KidNumber; reason: 'stop' | 'too many' }
  | { type: 'kill'; kid: KidNumber; reason: KillReason; detail: string }
  /** Accept and close up to `count` connections. The `shed` event reports the actual number. */
  | { type: 'shedConnections'; listener: ListenerNumber; count: number }
  /** No app serves the listener, so clients must be refused. An app may reopen it. */
  | { type: 'shutListener'; listener: ListenerNumber }
  /** `handedOver`: a new parent serves the listener, so it must not be shut down or unlinked. */
  | { type: 'closeListener'; listener: ListenerNumber; handedOver: boolean }
  /** The reported backlog length is wrong, so only poll the listener from now on. */
  | { type: 'distrustDepth'; listener: ListenerNumber }
  /** Read the times of the kids, and answer with `load`. */
  | { type: 'measureLoad' }
  /** Schedule another turn immediately, because this one could not finish the work. */
  | { type: 'again' }

/** An effect that needs no action. It is only reported to the log and to the embedding program. */
type Notification =
  | { type: 'up'; kid: KidNumber }
  /** A valid status line. Reported only if its event has `isObserved`, because there are many. */
  | { type: 'statusReceived'; kid: KidNumber; status: Status }
  | { type: 'done' | 'cut' | 'skip'; kid: KidNumber; count: number }
  | { type: 'detached'; kid: KidNumber; id: number; text: string }
  | { type: 'client'; kid: KidNumber; seq: number; text: string }
  | { type: 'reported'; kid: KidNumber; count: number }
  /** `idle` is the part of `lost` that was parked. */
  | { type: 'lost'; kid: KidNumber; lost: number; idle: number; unanswered: number; label: string }
  | { type: 'gone'; kid: KidNumber }
  | { type: 'leaving'; kid: KidNumber; reason: string }
  /** The kid missed `readyTimeout` and was asked to exit. */
  | { type: 'tooSlow'; kid: KidNumber; detail: string }
  /**
   * A primary was asked to exit, because `worker` crashed during startup (all workers, if
   * undefined).
   */
  | { type: 'unitFailed'; kid: KidNumber; worker: KidNumber | undefined }
  /** The kid's event loop has been blocked for `lasted` ms, but it is not killed for that. */
  | { type: 'blocked'; kid: KidNumber; lasted: number }
  /** The kid has missed a timeout while stopped by a signal, and is spared. Reported once. */
  | { type: 'suspended'; kid: KidNumber }
  /** The kid reached `maxAge` `lasted` ms ago, and its job still runs. Reported once. */
  | { type: 'overdue'; kid: KidNumber; lasted: number }
  /** One copy has named what it waits for before its drain. Repeated while the wait lasts. */
  | { type: 'predraining'; kid: KidNumber }
  | { type: 'shutdownAsked'; kid: KidNumber; graceful: boolean }
  | { type: 'overloadBegan'; held: OldConnection[] }
  | { type: 'overloadEnded'; lasted: number }
  /** Kids started or stopped serving the newest request first. */
  | { type: 'newestFirst'; on: boolean }
  | { type: 'listenerBackoff'; listener: ListenerNumber; code: string; kid?: KidNumber }
  /**
   * A kid tampered with a listener. If `code` is set, the repair failed and the server should stop.
   */
  | ({ type: 'listenerTampered' } & TamperReport)
  /**
   * Kids keep failing, so spawns back off for `backoffMs` ms. `diedBeforeUp`: they died before they
   * were up. `endsWithLastKid`: the pause is cut short if the pool becomes empty.
   */
  | { type: 'spawnBackoff'; backoffMs: number; diedBeforeUp: boolean; endsWithLastKid?: boolean }
  /** `restartDelay` postpones the successor of a kid. */
  | { type: 'restartDelayed'; kid: KidNumber; backoffMs: number }
  /** A crash loop has begun, in which kids are replaced without a pause. */
  | { type: 'crashLoop' }
  /** No kid came up in an attempt of the first start, and another attempt follows. */
  | { type: 'startFailed'; retryInMs: number }
  /**
   * `autoRestart` is off and the last kid has exited. `failureCount` kids did not exit with code 0.
   */
  | { type: 'finished'; failureCount: number }
  | { type: 'poolFull'; kids: number }
  /** The pool needs more than `kids` kids, but there is not enough memory. Reported once. */
  | { type: 'memoryShort'; kids: number; memory: MemoryReading }
  /** The same for the limit on processes and threads. */
  | { type: 'tasksShort'; kids: number }
  /** No kid is idle, but the pool does not grow, because the requests only wait. Reported once. */
  | { type: 'waitingRequests'; kids: number }
  | { type: 'reloaded'; generation: number; check: CheckResult }
  /** The first kid of the new generation failed, so the generation is abandoned. */
  | { type: 'reloadFailed'; generation: number; kid: KidNumber }
  /** Some new kids are serving, but further ones fail to start. The reload keeps trying. */
  | { type: 'reloadStuck'; generation: number; kid: KidNumber }
  /** `kid` has started from the code that had failed to, so the pool is no longer frozen. */
  | { type: 'thawed'; kid: KidNumber }
  | { type: 'canaryBegan'; generation: number }
  /** The first kid of the release under test serves clients. */
  | { type: 'canaryUp'; generation: number; kid: KidNumber; durationMs: number }
  /** The check is over, and the release is deployed. It has not necessarily passed. */
  | {
      type: 'canaryAccepted'
      generation: number
      durationMs: number
      isPromoted: boolean
      evidence: CanaryEvidence
    }
  /** The output of `kid` may explain the failure. Only `drainCanary` has already been done. */
  | {
      type: 'canaryFailed'
      generation: number
      failure: CanaryFailure
      candidate: ReleaseStats
      old: ReleaseStats
      countsConnections?: boolean
      /** The old kid that was drained for the check: see moved-clients.ts. */
      drainedKid?: KidNumber
      failingPath: string
      kid: KidNumber | undefined
      onRejection: RolloutStrategy['onRejection']
    }
  /** A strict reload has refused its release. Only `drainCanary` has already been done. */
  | {
      type: 'reloadRefused'
      generation: number
      check: CheckResult
      onRejection: RolloutStrategy['onRejection']
    }
  | { type: 'canaryAborted'; generation: number; reason: string }
  /** No app listens on this listener any more. */
  | { type: 'unserved'; listener: ListenerNumber }
  /** A graceful stop closes a listener at which `count` clients still wait, or at least that many. */
  | { type: 'backlogReset'; listener: ListenerNumber; count: number; isOutOfTime: boolean }
  | { type: 'resized'; maxKids: number }
  | { type: 'parked' }
  | { type: 'shed'; listener: ListenerNumber; count: number }
  | { type: 'stopped' }

/**
 * What the parent's owner receives: all notifications, plus these actions once they have succeeded.
 */
export type ReportedEffect =
  | Notification
  | Extract<Action, { type: 'order' | 'kill' | 'unpark' | 'distrustDepth' }>

/** One of the oldest open connections, for the overload log line. `age` is in milliseconds. */
export interface OldConnection {
  kid: KidNumber
  age: number
  label: string
}
