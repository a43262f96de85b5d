/** Advice on the number of copies that an app runs as. */

import type { StateView } from '../../core/state-view.js'
import { doesAppFork } from '../../core/units/members.js'
import { hasClients } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { oneCopyHint, singleFlagHint } from '../../options/single-copy.js'
import { adviseOnUnlistedAddress, type DeadKid, describeStartFailure } from './startup-exits.js'

/** What the user should read once the server is ready. */
export interface InstanceCountNotice {
  readonly text: string
  /** The server serves, but some of its kids cannot start. */
  readonly isFailure: boolean
}

/** Kids that start together and die together are one attempt: they may only have raced. */
const maxFailedAttempts = 3

/** For an app that runs as one copy without anyone having asked for that. */
export const oneCopyNotice = `clients wait during a reload, and a broken release is an outage, because ${oneCopyHint}`

function runsMultipleAppInstances(options: Options, state: StateView): boolean {
  return options.serves.kind === 'app' && hasClients(options) && !doesAppFork(state)
}

/** Notices that some kids of an app are up, and that no further kid can start. */
export class PartialStartDetector {
  /** Set once two kids have been up at the same time, and once the advice was given. */
  #isDoneAdvising = false
  #failedAttempts = 0
  /** The kids from this number on were spawned after the last failed attempt. */
  #firstKidOfAttempt = 0
  #firstDeath: DeadKid | undefined

  /** Whether it is pointless to wait for more kids. */
  get isFailurePersistent(): boolean {
    return this.#failedAttempts >= maxFailedAttempts
  }

  onKidUp(state: StateView): void {
    this.#isDoneAdvising ||= listKidsThatAreUp(state).length > 1
    this.#failedAttempts = 0
    this.#firstDeath = undefined
  }

  /** Call it while the dead kid is still in the state. Returns advice at most once. */
  onEarlyDeath(dead: DeadKid, options: Options, state: StateView): string | undefined {
    if (state.phase !== 'running' || !runsMultipleAppInstances(options, state)) return
    if (dead.kid < this.#firstKidOfAttempt || dead.exit.spawnError !== undefined) return
    const [upKid] = listKidsThatAreUp(state)
    if (upKid === undefined || upKid.generation !== state.kids.get(dead.kid)?.generation) return
    this.#firstKidOfAttempt = state.numbers.nextKid
    // The output of the latest kid may not have been read yet.
    this.#firstDeath ??= dead
    this.#failedAttempts++
    if (!this.isFailurePersistent || this.#isDoneAdvising) return
    this.#isDoneAdvising = true
    const sentence = describeStartFailure(this.#firstDeath)
    const portHint = sentence.includes('EADDRINUSE')
      ? 'two kids can find the same free port, so use listen(0) instead of a search; '
      : ''
    const advice =
      adviseOnUnlistedAddress(sentence, options) ??
      `${portHint}if the app cannot run twice, for example because it locks its data, use ${singleFlagHint}`
    return `only kid ${upKid.number} is up, and the others keep dying at their start (${sentence}): ${advice}`
  }
}

function listKidsThatAreUp({ kids }: StateView) {
  return [...kids.values()].filter(({ stage }) => stage === 'up')
}
