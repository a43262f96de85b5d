/** The list of all deployment scenarios. */

import { containerScenarios } from './containers.js'
import { hostScenarios } from './hosts.js'
import { kubernetesScenarios } from './kubernetes.js'
import { platformScenarios } from './platforms.js'
import { podScenarios } from './pods.js'
import { prometheusScenarios } from './prometheus.js'
import { proxyScenarios } from './proxies.js'
import type { Scenario } from './scenario.js'
import { startupScenarios } from './startup.js'
import { systemdScenarios } from './systemd.js'

export const scenarios: readonly Scenario[] = [
  ...hostScenarios,
  ...proxyScenarios,
  ...containerScenarios,
  ...podScenarios,
  ...kubernetesScenarios,
  ...prometheusScenarios,
  ...systemdScenarios,
  ...platformScenarios,
  ...startupScenarios,
]
