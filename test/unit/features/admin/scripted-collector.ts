/** A status collector for a scripted server, on a fake clock. */

import type { Test } from 'tap'
import type { AdminInputs } from '../../../../src/features/admin/inputs.js'
import { StatusCollector } from '../../../../src/features/admin/report/collector.js'
import { ReportCache } from '../../../../src/features/admin/report/report.js'
import type { AdminRequest } from '../../../../src/features/admin/route.js'
import type { Options } from '../../../../src/options/registry.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'
import { ScriptedServer } from '../scripted-server.js'

/** The inputs of a server whose other features have nothing to report. */
export function emptyInputs(): { -readonly [Key in keyof AdminInputs]: AdminInputs[Key] } {
  return {
    statusSources: [],
    requestStatistics: {
      takeSample() {},
      repeatLastSample() {},
      requestStatsOver: () => undefined,
      canaryResponseTime: () => undefined,
    },
    currentOverload: () => undefined,
    suggestedSlots: () => undefined,
    sampleLeaks: async () => [],
    readMemoryLimit: () => undefined,
    appMetrics: async () => '',
    reloadWarnings: () => [],
    runScheduledJobNow: () => {},
    inspections: new Map(),
  }
}

export function createCollector(t: Test, options: Partial<Options> = {}) {
  const clock = new FakeClock(t)
  const server = new ScriptedServer(options)
  const inputs = emptyInputs()
  const collector = new StatusCollector(server.view, inputs)
  const freshReport = () => new ReportCache(collector).currentReport()
  return { clock, server, state: server.scenario.state, inputs, collector, freshReport }
}

/** A trusted client's request for a route such as `/kids/N?a=b`, where N is kid 1. */
export function adminRequest(url: string, changes: Partial<AdminRequest> = {}): AdminRequest {
  const [path, query] = url.split('?')
  const defaults = { client: { pid: 7, uid: 8 }, kidNumber: 1, isTrusted: true, body: '' }
  return { ...defaults, path, query: new URLSearchParams(query), ...changes } as AdminRequest
}
