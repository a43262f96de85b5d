/** Options for how a reload tests its release. */

import { hasClients, type ListenAddress } from '../listen-address.js'
import type { CrossOptionRule, OptionDefinitions } from '../option-definition.js'
import { choiceKind, durationOrOffKind } from '../option-kinds.js'

export const deployOptionDefinitions = {
  reloadCheck: {
    kind: choiceKind(['on', 'off']),
    default: 'on',
    description:
      'Whether a reload first tries one new kid on real traffic. The trial takes a few seconds, or longer if its result is unclear. The reload fails if that kid crashes, hangs or fails clearly more requests than the old kids. With off, a reload or an upgrade also does not require the ports of the old kids.',
    consumers: ['parent'],
  },
  canary: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'A reload runs the new release on only one kid for this long. The reload fails if that kid has a clearly higher error rate than the old release.',
    consumers: ['parent'],
  },
} satisfies OptionDefinitions

/** The settings that determine whether a server can run a canary. */
interface CanaryPrerequisites {
  readonly reloadStep?: unknown
  readonly listen?: readonly ListenAddress[]
  readonly callsAcceptItself: boolean
}

/** Why two releases cannot be compared side by side; undefined if they can. */
export function canaryUnavailableReason({
  reloadStep,
  listen = [],
  callsAcceptItself,
}: CanaryPrerequisites): string | undefined {
  if (reloadStep === 0) return 'with single or reloadStep 0, no new kid may run beside an old one'
  if (reloadStep === 'all') return 'with reloadStep "all", two releases never serve together'
  if (!hasClients({ listen })) return 'with listen "off", there is no traffic to compare'
  if (callsAcceptItself)
    return 'with server, the parent does not control which kid gets a connection'
  return undefined
}

export const canaryRule: CrossOptionRule = {
  options: ['canary'],
  description:
    'not with `reloadStep` 0 or "all", `listen` "off" or `server`: two releases must share the traffic',
  findViolation({ canary, reloadStep, listen = [], server }) {
    if (canary === undefined) return undefined
    const callsAcceptItself = server !== undefined
    const unavailableReason = canaryUnavailableReason({
      reloadStep,
      listen: listen as ListenAddress[],
      callsAcceptItself,
    })
    return unavailableReason && `canary is not possible: ${unavailableReason}`
  },
}
