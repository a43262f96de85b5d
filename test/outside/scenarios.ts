/** The list of all deployment scenarios. */

import { hostScenarios } from './hosts.js'
import { podScenarios } from './pods.js'
import type { Scenario } from './scenario.js'
import { systemdScenarios } from './systemd.js'

export const scenarios: readonly Scenario[] = [
  ...hostScenarios,
  ...podScenarios,
  ...systemdScenarios,
]
