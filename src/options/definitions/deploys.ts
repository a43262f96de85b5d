/** Options for how a reload tests its release. */

import { choiceKind, durationOrOff } from '../kinds.js'
import { hasClients, type ListenAddress } from '../listen-address.js'
import type { CrossOptionRule, Rows } from '../row.js'

export const deployOptionDefinitions = {
  reloadCheck: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    meaning:
      'A reload first tries one new kid on real traffic for 3 s, or up to 30 s if in doubt. It fails if that kid crashes, hangs or fails most requests.',
    readers: ['parent'],
  },
  canary: {
    kind: durationOrOff,
    default: 'off',
    meaning:
      'A reload keeps the new release on one kid for this long, and fails if its error rate is clearly higher.',
    readers: ['parent'],
  },
} satisfies Rows

/** The settings that determine whether a server can run a canary. */
interface CanarySetup {
  readonly reloadStep?: unknown
  readonly listen?: readonly ListenAddress[]
  readonly acceptsItself: boolean
}

/** Why two releases cannot be compared side by side; undefined if they can. */
export function canaryUnavailableReason({
  reloadStep,
  listen = [],
  acceptsItself,
}: CanarySetup): string | undefined {
  if (reloadStep === 0) return 'with reloadStep 0, no new kid may run beside an old one'
  if (reloadStep === 'all') return 'with reloadStep "all", two releases never serve together'
  if (!hasClients({ listen })) return 'with listen "off", there is no traffic to compare'
  if (acceptsItself) return 'with server, the parent does not control which kid gets a connection'
  return undefined
}

export const canaryRule: CrossOptionRule = {
  options: ['canary'],
  rule: 'not with `reloadStep` 0 or "all", `listen` "off" or `server`: two releases must share the traffic',
  findViolation({ canary, reloadStep, listen = [], server }) {
    if (canary === undefined) return undefined
    const acceptsItself = server !== undefined
    const unavailableReason = canaryUnavailableReason({
      reloadStep,
      listen: listen as ListenAddress[],
      acceptsItself,
    })
    return unavailableReason && `canary is not possible: ${unavailableReason}`
  },
}
