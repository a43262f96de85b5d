/**
 * Apps that call `listen()` themselves. The parent opens their listeners and presents their
 * kids as one cluster.
 */

import { KidError } from '../../../common/errors.js'
import { collectNodeFlags } from '../../../parent/kids/spawn/node-arguments.js'
import type { AppSupport, ParentFeature } from '../../../parent/loop/features.js'
import type { StatusSource } from '../../../parent/reporting/feature-stats.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { ServerMessages } from '../messages/in-parent.js'
import { checkAppEntryFile } from './entry-file.js'
import { AppListeners, portWaitMsDuringReload } from './parent/app-listeners.js'
import { trackAppProgress } from './parent/app-progress.js'
import { ClusterRelay } from './parent/cluster.js'
import { rememberLongRunningApps } from './parent/long-running.js'
import { RequiredPorts } from './parent/required-ports.js'
import { warnAboutSlowStarts } from './parent/slow-starts.js'
import { UnitRegistry } from './unit/parent/units.js'

interface AppFeature extends AppSupport {
  readonly hooks: readonly ParentFeature[]
  readonly stats: StatusSource
  /** The warnings about addresses that the serving generation has not changed or opened. */
  readonly reloadWarnings: readonly string[]
}

/** In a trial run (`--check`), a running server may be using the same addresses. */
export function createAppFeature(
  server: ServerView,
  messages: ServerMessages,
  isTrial: boolean,
): AppFeature {
  const relay = new ClusterRelay(server, messages)
  const ports = new RequiredPorts(server)
  const units = new UnitRegistry(server, isTrial, (primary) => ports.forUnit(primary))
  const listeners = openAppListeners(server, isTrial)
  const progress = trackAppProgress(server)
  return {
    hooks: [
      relay,
      units,
      warnAboutSlowStarts(server, (kid) => ports.describeWaitOf(kid)),
      rememberLongRunningApps(),
      progress,
      ports,
      listeners,
    ],
    stats: progress,
    launcherFor: (kid) => units.launcherFor(kid),
    onKidSpawned: (kid, pid) => relay.onKidSpawned(kid, pid),
    ports,
    get listenError() {
      return listeners.listenError
    },
    get reloadWarnings() {
      return [...listeners.reloadWarnings, ...ports.warnings]
    },
  }
}

function openAppListeners(
  server: ServerView,
  isTrial: boolean,
): ParentFeature & Pick<AppFeature, 'listenError' | 'reloadWarnings'> {
  /** Set only if the option `listen` is empty, so that apps choose their addresses. */
  let listeners: AppListeners | undefined
  let unapplied: { readonly generation: number; readonly warnings: readonly string[] } | undefined
  const warnAboutAddressChanges = () => {
    const { parent, log } = server
    if (parent === undefined) return
    const warnings = listeners?.addressChanges.takeWarnings(parent) ?? []
    if (warnings.length === 0) return
    for (const warning of warnings) log.warn({ event: 'listener.address_not_changed' }, warning)
    unapplied = { generation: parent.state.generations.current, warnings }
  }
  return {
    checkOptions(options) {
      const { serves, listen, schedule } = options
      // Without this, a scheduled job's missing file would show only at its first run.
      if (serves.kind !== 'app' || (listen.length > 0 && schedule === undefined)) return []
      const flags = collectNodeFlags(options).map(({ name }) => name)
      const problem = checkAppEntryFile(serves.path, flags)
      if (problem !== undefined) throw new KidError(problem)
      return []
    },
    beforeFirstSpawn() {
      const { parent, options, activatedListenerCount } = server
      if (parent === undefined || options.listen.length > 0) return
      listeners = new AppListeners(parent, server.log, activatedListenerCount, isTrial)
    },
    createKidResource({ options, identifiers }, _, open) {
      const { parent } = server
      if (options.serves.kind !== 'app' || parent === undefined) return undefined
      const portWaitMs = portWaitMsDuringReload(parent.state)
      return listeners?.createKidResource(identifiers, open) ?? { settings: () => ({ portWaitMs }) }
    },
    onReady: () => listeners?.onReady(),
    onEvent(event) {
      if (event.type === 'up') listeners?.logNewAddresses(event.kid)
      if (event.type === 'up' || event.type === 'reloaded') warnAboutAddressChanges()
    },
    // An app may call `listen()` after its kid is up.
    onTick: warnAboutAddressChanges,
    get reloadWarnings() {
      const isCurrent = unapplied?.generation === server.parent?.state.generations.current
      return (isCurrent && unapplied?.warnings) || []
    },
    get listenError() {
      return listeners?.lastError
    },
    close: () => listeners?.spareSockets.close(),
  }
}
