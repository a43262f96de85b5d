/** The list of all deployment scenarios. */

import { onHosts } from './hosts.js'
import { inPods } from './pods.js'
import type { Scenario } from './scenario.js'
import { underSystemd } from './systemd.js'

export const scenarios: readonly Scenario[] = [...onHosts, ...inPods, ...underSystemd]
