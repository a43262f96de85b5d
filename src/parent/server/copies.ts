/** Advice for apps that cannot run as several copies, or that would lose data if they did. */

import { isForking } from '../../core/units/members.js'
import type { StateView } from '../../core/view.js'
import { singleFlag } from '../../options/definitions/pool.js'
import { hasClients } from '../../options/listen-address.js'
import type { OptionName, Options } from '../../options/registry.js'
import { type DeadKid, describeStartFailure } from './early-deaths.js'

/** What the user should read once the server is ready. */
export interface StartNotice {
  readonly text: string
  /** The server serves, but some of its kids cannot start. */
  readonly isFailure: boolean
}

/** A user who has set one of these has decided how many copies run. */
const poolSizeOptions: readonly OptionName[] = [
  'single',
  'kids',
  'startKids',
  'minSpare',
  'maxSpare',
  'maxKids',
]

/** Kids that start together and die together are one attempt: they may only have raced. */
const maxFailedAttempts = 3

/** Undefined unless the app runs as several copies without anyone having asked for that. */
export function describeSeveralCopies(options: Options, state: StateView): string | undefined {
  const isRequested = poolSizeOptions.some((name) => options.given.includes(name))
  if (isRequested || !isPoolOfCopies(options, state)) return undefined
  return `several copies of the app run, depending on the load, and they share no memory: if it keeps its data in memory or in a local file, use ${singleFlag}`
}

function isPoolOfCopies(options: Options, state: StateView): boolean {
  return options.serves.kind === 'app' && hasClients(options) && !isForking(state)
}

/** Notices that some kids of an app are up, and that no further kid can start. */
export class FailedStarts {
  /** Set once two kids have been up at the same time, and once the advice was given. */
  #isAdviceOver = false
  #failedAttempts = 0
  /** The kids from this number on were spawned after the last failed attempt. */
  #firstKidOfAttempt = 0
  #firstDeath: DeadKid | undefined

  /** Whether it is pointless to wait for more kids. */
  get isPersistent(): boolean {
    return this.#failedAttempts >= maxFailedAttempts
  }

  onUp(state: StateView): void {
    this.#isAdviceOver ||= upKidsOf(state).length > 1
    this.#failedAttempts = 0
    this.#firstDeath = undefined
  }

  /** Call it while the dead kid is still in the state. Advises `--single` at most once. */
  onEarlyDeath(dead: DeadKid, options: Options, state: StateView): string | undefined {
    if (state.phase !== 'running' || !isPoolOfCopies(options, state)) return
    if (dead.kid < this.#firstKidOfAttempt || dead.end.spawnError !== undefined) return
    const [upKid] = upKidsOf(state)
    if (upKid === undefined || upKid.generation !== state.kids.get(dead.kid)?.generation) return
    this.#firstKidOfAttempt = state.numbers.nextKid
    // The output of the latest kid may not have been read yet.
    this.#firstDeath ??= dead
    this.#failedAttempts++
    if (!this.isPersistent || this.#isAdviceOver) return
    this.#isAdviceOver = true
    return `only kid ${upKid.number} is up, and the others keep dying at their start (${describeStartFailure(this.#firstDeath)}): if the app cannot run twice, for example because it locks its data, use ${singleFlag}`
  }
}

function upKidsOf({ kids }: StateView) {
  return [...kids.values()].filter(({ stage }) => stage === 'up')
}
