/** The parent's record of a new release that has to prove itself on real traffic. */

import type { KidNumber } from '../numbers.js'
import type { CoreSettings } from '../settings.js'
import type { Evidence } from './verdict.js'

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] }

/** A release under test. Times are those of the parent's clock. */
export interface Canary {
  readonly generation: number
  settings: CoreSettings
  /** How long it is to last; 0 for the default check. */
  readonly durationMs: number
  /**
   * Whether it runs as one extra kid beside the old generation, which is still the current one.
   * With `reloadStep` 0 or 'all' it does not: the reload is under way, and waits for the verdict.
   */
  readonly isBeside: boolean
  readonly beganAt: number
  /** When its first kid came up. */
  upAt: number | undefined
  /** When the present attempt began, and the number of good responses before it. */
  attempt: { readonly upAt: number; readonly goodBefore: number } | undefined
  /** When its kids were pinged, because the verdict is to pass it. */
  pingedAt: number | undefined
  /** No kid is spawned for it before this time. */
  spawnAt: number
  /** The kid that crashed last, or else the one that came up last. */
  witness: KidNumber | undefined
  fresh: Mutable<Evidence>
  old: Mutable<Evidence>
  /** Whether the event `responses` brings the counts. Otherwise connections count as requests. */
  countsResponses: boolean
  /** Method and path of a request that has failed; empty if there is none. */
  failingPath: string
  /** The request counts from which its share of the traffic is measured. */
  shareFrom: { readonly fresh: number; readonly old: number }
  /** Whether it has had less than its share. */
  wantsTraffic: boolean
  /** An operator has promoted it. */
  isPromoted: boolean
  /** Another reload or an upgrade waits for its end. */
  isAwaited: boolean
}

export function newCanary(
  plan: Pick<Canary, 'generation' | 'settings' | 'durationMs' | 'isBeside'>,
  now: number,
): Canary {
  return {
    ...plan,
    beganAt: now,
    upAt: undefined,
    attempt: undefined,
    pingedAt: undefined,
    spawnAt: now,
    witness: undefined,
    fresh: { requests: 0, status500: 0, errors: 0, crashes: 0 },
    old: { requests: 0, status500: 0, errors: 0, crashes: 0 },
    countsResponses: false,
    failingPath: '',
    shareFrom: { fresh: 0, old: 0 },
    wantsTraffic: true,
    isPromoted: false,
    isAwaited: false,
  }
}
