/**
 * The composition root of the parent: creates a server, and connects its features with it and with
 * each other. in-kids.ts does the same for kids.
 */

import type { DataOption } from '../options/definitions/data.js'
import { parseOptions } from '../options/parse.js'
import type { Options, PreforkerConfig } from '../options/registry.js'
import type { Preforker } from '../parent/server/preforker.js'
import { Server } from '../parent/server/server.js'
import type { Data } from '../protocol/messaging.js'
import { usableCpus } from '../system/processes/cgroups.js'
import { FileTrust } from '../system/processes/file-trust.js'
import { lowestMemoryLimit } from '../system/processes/memory-limit.js'
import { emitHealthEvents } from './admin/health-events.js'
import { createAdminInterface } from './admin/in-parent.js'
import type { AdminInputs } from './admin/inputs.js'
import { openAccessLog } from './monitoring/access-log/in-parent.js'
import { supportAutoscaling } from './monitoring/autoscaling/in-parent.js'
import { openLog } from './monitoring/logs/in-parent.js'
import { shareStdoutWithKids } from './monitoring/logs/inherited-stdout.js'
import { passColorsToKids } from './monitoring/logs/kid-colors.js'
import { OverloadLog } from './monitoring/logs/overload/overload-log.js'
import { limitMemory } from './monitoring/memory/in-parent.js'
import { KidMetrics } from './monitoring/metrics/in-parent.js'
import { LatencyHistograms } from './monitoring/metrics/timings.js'
import { trackRequests } from './monitoring/scoreboard/in-parent.js'
import { StackCapturer } from './monitoring/stacks/in-parent.js'
import { createProcessActivitySampler } from './monitoring/stacks/process-activity.js'
import { recordDetachedChildren } from './operations/kill-children/in-parent.js'
import { Schedule } from './operations/schedule/in-parent.js'
import { createHooksFeature } from './operations/service/hooks.js'
import { warnAboutIgnoredOptions } from './operations/service/ignored-options.js'
import { createKidShutdownFeature } from './operations/service/kid-shutdown.js'
import { OldParent } from './operations/service/old-parent.js'
import {
  type OptionSourceInfo,
  type ReadOptions,
  Service,
  type ServiceSource,
} from './operations/service/service.js'
import { Handover } from './operations/service/system/handover.js'
import { inheritedFileTrust } from './operations/service/system/handover-format.js'
import type { HandoverFeatures } from './operations/service/upgrade.js'
import { watchFiles } from './operations/watch/in-parent.js'
import { createAppFeature } from './serving/apps/in-parent.js'
import { ClientLimits } from './serving/client-limits/in-parent.js'
import { passDataToKids } from './serving/data/in-parent.js'
import {
  guardListeners,
  restoreSocketFiles,
  socketActivation,
} from './serving/listeners/in-parent.js'
import { ServerMessages } from './serving/messages/in-parent.js'
import { markKidsInOutage } from './serving/outages/in-parent.js'
import { stickySessions } from './serving/sticky/in-parent.js'
import { createCertificatesFeature } from './serving/tls/in-parent.js'

/** In a trial run (`--check`), a running server may be using the same addresses and files. */
function addFeatures(server: Server, isTrial: boolean): HandoverFeatures {
  const accessLog = openAccessLog(server)
  const scoreboard = trackRequests(server)
  const stacks = new StackCapturer(server, scoreboard.readStackBytes)
  const activity = createProcessActivitySampler(server)
  const messages = new ServerMessages(server)
  const appMetrics = new KidMetrics(messages)
  const apps = createAppFeature(server, messages, isTrial)
  const timings = new LatencyHistograms()
  const overloadLog = new OverloadLog(
    server,
    () => timings.combinedWaitHistogram(),
    (kid) => scoreboard.stats.readEventLoop(kid)?.busyMs,
  )
  const listenerGuard = guardListeners(server)
  const memory = limitMemory(server)
  const autoscaling = supportAutoscaling(server, (kid) => scoreboard.stats.readEventLoop(kid))
  const schedule = new Schedule(server)
  const clientLimits = new ClientLimits(server)
  const adminInputs: AdminInputs = {
    statusSources: [
      messages,
      scoreboard.stats,
      timings,
      memory,
      schedule,
      apps.stats,
      clientLimits,
    ],
    runScheduledJobNow: () => schedule.runNow(),
    requestStatistics: scoreboard.stats,
    inspections: stacks.inspections,
    currentOverload: () => overloadLog.loggedEpisode,
    suggestedSlots: () => overloadLog.suggestedSlots,
    sampleLeaks: memory.sampleLeaks,
    readMemoryLimit: lowestMemoryLimit,
    appMetrics: () => appMetrics.toPrometheusText(),
    reloadWarnings: () => apps.reloadWarnings,
  }
  const admin = createAdminInterface(server, adminInputs)
  const oldParent = new OldParent(server)
  // Each hook is called in this order. It matters in one place: the admin interface must have
  // claimed its listeners from the old parent before `messages` asks that parent for its store,
  // because the old kids may then drain.
  const hooks = [
    accessLog,
    admin,
    watchFiles(server),
    passColorsToKids(server),
    shareStdoutWithKids(server),
    ...scoreboard.hooks,
    stacks,
    messages,
    ...apps.hooks,
    passDataToKids(),
    markKidsInOutage(server),
    recordDetachedChildren(server),
    createCertificatesFeature(),
    stickySessions(),
    clientLimits,
    overloadLog,
    listenerGuard,
    restoreSocketFiles(server),
    memory,
    ...autoscaling.hooks,
    activity,
    schedule,
    isTrial ? undefined : warnAboutIgnoredOptions(server),
    createKidShutdownFeature(server),
    emitHealthEvents(server, adminInputs, admin?.collector),
    createHooksFeature(server),
    oldParent,
  ]
  server.setFeatures({
    hooks: hooks.filter((feature) => feature !== undefined),
    takeHandover: () => Handover.takeFromEnvironment(process.env),
    socketActivation: socketActivation(),
    memory,
    load: autoscaling,
    listenerGuard,
    apps,
    processActivity: activity,
    timings,
    accessLog,
    messaging: messages,
    oldParent,
  })
  return { admin, messages, schedule, clientLimits, apps }
}

function createServer(
  options: Options,
  isTrial = false,
  trust?: FileTrust,
): HandoverFeatures & { server: Server } {
  const server = new Server(options, openLog, trust)
  try {
    return { server, ...addFeatures(server, isTrial) }
  } catch (error) {
    // Only the access log can fail, and no feature has opened anything before it.
    void server.reporter.log.close()
    throw error
  }
}

/**
 * Creates a server, which opens and spawns nothing until `start`. Throws UsageError for an invalid
 * option. The type parameters are those of `Kid`.
 */
export function createPreforker<KidData = Data, Messages = Data>(
  options: PreforkerConfig & DataOption<KidData>,
): Preforker<KidData, Messages> {
  const server: Preforker = createServer(parseOptions(options, usableCpus())).server
  return server as Preforker<KidData, Messages>
}

/** Like `createPreforker`, for `--check`. */
export function createTrialServer(options: PreforkerConfig): Preforker {
  return createServer(parseOptions(options, usableCpus()), true).server
}

/**
 * Calls `configure` and creates a service. Nothing is opened or spawned until `run`. A process can
 * have only one service, because the service handles the process's signals and sets its title.
 * Rejects with UsageError for an invalid option, and with whatever `configure` throws.
 */
export function createService(source: ServiceSource): Promise<Service> {
  const { watch } = source
  const watchOption = watch === undefined ? {} : { watch }
  const readOptions = async () =>
    parseOptions({ ...watchOption, ...(await source.configure()) }, usableCpus())
  return createServiceFromOptions(readOptions, source)
}

/** Like `createService`, for options that `read` has already parsed and validated. */
export async function createServiceFromOptions(
  read: ReadOptions,
  source: OptionSourceInfo,
): Promise<Service> {
  const env = source.env ?? { ...process.env }
  const trust = new FileTrust(inheritedFileTrust(process.env))
  const { server, ...parts } = createServer(await read(trust), false, trust)
  return new Service(server, parts, read, source, env)
}
