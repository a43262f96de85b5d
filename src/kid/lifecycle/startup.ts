/** The startup of a kid: attaches its features, loads its handler and reports ready. */

import { exitCodes, KidError, PreforkdError } from '../../common/errors.js'
import { type KidSettings, startFailurePrefix } from '../../protocol/kid-settings.js'
import { recordServedFiles } from '../../protocol/served-files.js'
import { installInspectorSignal } from '../../system/processes/inspector-signal.js'
import { closeInheritedKidFiles } from '../../system/processes/kid-files.js'
import { releaseFreeMemory } from '../../system/processes/own-memory.js'
import { disableCoreDumps, useBatchScheduling } from '../../system/processes/process.js'
import { logWithoutBlocking } from '../runtime/handler/log.js'
import { takeStartupInfo } from '../runtime/loop/startup-info.js'
import { makeStdioBlocking } from './blocking-stdio.js'
import type { KidFeature } from './feature.js'
import { type ImportModule, KidProcess } from './kid-process.js'
import { warningsAboutInternals } from './node-internals.js'
import { dieWithParent } from './parent-death.js'
import { ignoreSignal } from './shutdown-signal.js'
import { stabilizeTickShapes } from './tick-shape.js'

/**
 * A predicate for the kids that need a feature, and its lazy loader. `attach` runs before the
 * handler or app is loaded.
 */
export type FeatureEntry = readonly [
  isFor: (settings: KidSettings) => boolean,
  load: () => Promise<{ attach(kid: KidProcess): KidFeature | undefined }>,
]

/**
 * These signals are meant for the parent. By default, SIGUSR1 would open the inspector, SIGUSR2
 * would kill the kid, and SIGTTIN and SIGTTOU would stop it.
 */
const ignoredSignals = [
  'SIGINT',
  'SIGHUP',
  'SIGWINCH',
  'SIGUSR1',
  'SIGUSR2',
  'SIGTTIN',
  'SIGTTOU',
] as const

/**
 * Runs a kid. If it cannot start, writes the reason to stderr and exits. Settles once the features
 * are attached, after which an app may run in this process.
 */
export async function runKid(
  available: readonly FeatureEntry[],
  load: ImportModule = (url) => import(url),
): Promise<void> {
  stabilizeTickShapes()
  try {
    const kid = await createKid(available, load)
    const started = startServing(kid).catch(exitWithStartupError)
    // A scheduled job may do all its work while it loads, so its kid is up before that.
    if (kid.startupInfo.settings.schedule !== undefined) await started
  } catch (error) {
    exitWithStartupError(error)
  }
}

async function createKid(
  available: readonly FeatureEntry[],
  load: ImportModule,
): Promise<KidProcess> {
  // If the Node.js binary was replaced after the parent started, the new one is at the old path.
  process.execPath = process.execPath.replace(/ \(deleted\)$/, '')
  const startupInfo = takeStartupInfo(process.env)
  const { settings } = startupInfo
  makeStdioBlocking(settings)
  if (settings.redirectedFds?.includes(2)) logWithoutBlocking()
  const isWorker = settings.primaryPid !== undefined
  recordServedFiles(settings)
  installInspectorSignal(settings.parent)
  // `pkill` may signal kids too, but only the parent should react. A worker's signals are left to
  // its app.
  for (const signal of isWorker ? [] : ignoredSignals) process.on(signal, ignoreSignal)
  closeInheritedKidFiles(
    settings.serves.kind === 'program',
    settings.unitPipes !== undefined && !isWorker,
  )
  if (settings.undumpable) disableCoreDumps()
  if (settings.scheduling === 'batch') useBatchScheduling()
  dieWithParent(settings.primaryPid ?? settings.parent)
  const kid = new KidProcess(startupInfo, load)
  // From here on the kid reacts to `leave` and to the parent's death, even while the handler is
  // loading.
  kid.start()
  // All kids run the same Node.js, so one of them warns.
  if (startupInfo.index === 0 && settings.primaryPid === undefined)
    for (const text of warningsAboutInternals())
      kid.handle.log.warn({ event: 'preforkd.node.untested' }, text)
  for (const [isNeeded, load] of available) {
    const feature = isNeeded(settings) ? (await load()).attach(kid) : undefined
    if (feature !== undefined) kid.features.push(feature)
  }
  return kid
}

async function startServing(kid: KidProcess): Promise<void> {
  const { features, handle, startupInfo } = kid
  const server = features.find((feature) => feature.serve !== undefined)
  const service = await server?.serve?.()
  if (service === undefined) {
    throw new KidError(
      `this build of preforkd does not support ${startupInfo.settings.serves.kind}`,
    )
  }
  kid.service = service
  kid.loop.commandWatcher.ref()
  kid.connections.serve = service.serve
  if (service.httpKindOfListener !== undefined)
    kid.loop.overload.httpKindAt = service.httpKindOfListener
  for (const feature of features) feature.onHandlerLoaded?.()
  await service.hooks?.preload?.(handle)
  for (const feature of features) await feature.warmUp?.(service)
  await service.hooks?.afterFork?.(handle)
  await service.hooks?.setup?.(handle)
  kid.isSetUp = true
  if (kid.drain.hasStarted) return
  kid.isUp = true
  if (startupInfo.settings.startsInOutage) kid.loop.overload.markEndOfOutage(startupInfo.listeners)
  service.onKidUp?.()
  releaseFreeMemory()
  const capabilities = { next: true, clients: true, pings: true, more: startupInfo.isUnbounded }
  kid.sendStatus({ type: 'idle', slots: startupInfo.settings.slots, ...capabilities })
}

/** Writes the reason for a failed start to stderr, where the user sees it, and exits. */
export function exitWithStartupError(error: unknown): void {
  const text =
    error instanceof PreforkdError ? error.message : `setup failed: ${describeError(error)}`
  process.stderr.write(`${startFailurePrefix}${text}\n`)
  const cause = error instanceof PreforkdError ? error.cause : undefined
  if (cause instanceof SyntaxError) {
    // Rethrow it uncaught, because only Node.js can print the source line of a syntax error.
    setImmediate(() => {
      throw cause
    })
    return
  }
  if (cause instanceof Error) process.stderr.write(`${cause.stack}\n`)
  process.exit(exitCodes.kidsCannotStart)
}

function describeError(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}
