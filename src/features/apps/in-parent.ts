/**
 * Programs that call `listen()` themselves. The parent opens their listeners and presents their
 * kids as one cluster.
 */

import { KidError } from '../../common/errors.js'
import { nodeFlags } from '../../parent/kids/spawn/node-arguments.js'
import type { ParentFeature, ProgramSupport } from '../../parent/loop/features.js'
import type { ServerView } from '../../parent/server/server-view.js'
import type { ServerMessages } from '../messages/in-parent.js'
import { ClusterRelay } from './parent/cluster.js'
import { ProgramListeners, portWaitInReload } from './parent/program-listeners.js'
import { warnAboutSlowStarts } from './parent/slow-starts.js'
import { checkProgramFile } from './program-file.js'
import { UnitRegistry } from './unit/parent/units.js'

export interface Programs extends ProgramSupport {
  readonly hooks: readonly ParentFeature[]
  /** The warnings about addresses that the serving generation could not change, if any. */
  readonly reloadWarnings: readonly string[] | undefined
}

/** In a trial run (`--check`), a running server may be using the same addresses. */
export function runPrograms(
  server: ServerView,
  messages: ServerMessages,
  isTrial: boolean,
): Programs {
  const relay = new ClusterRelay(server, messages)
  const units = new UnitRegistry(server, isTrial)
  const listeners = openProgramListeners(server, isTrial)
  return {
    hooks: [relay, units, warnAboutSlowStarts(server), listeners],
    launcherFor: (kid) => units.launcherFor(kid),
    onKidSpawned: (kid, pid) => relay.onKidSpawned(kid, pid),
    get listenError() {
      return listeners.listenError
    },
    get reloadWarnings() {
      return listeners.reloadWarnings
    },
  }
}

function openProgramListeners(
  server: ServerView,
  isTrial: boolean,
): ParentFeature & Pick<Programs, 'listenError' | 'reloadWarnings'> {
  /** Set only if the option `listen` is empty, so that programs choose their addresses. */
  let listeners: ProgramListeners | undefined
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
    check(options) {
      const { serves, listen, schedule } = options
      // Without this, a scheduled job's missing file would show only at its first run.
      if (serves.kind !== 'app' || (listen.length > 0 && schedule === undefined)) return []
      const flags = nodeFlags(options).map(({ name }) => name)
      const problem = checkProgramFile(serves.path, flags)
      if (problem !== undefined) throw new KidError(problem)
      return []
    },
    begin() {
      const { parent, options, activatedCount } = server
      if (parent === undefined || options.listen.length > 0) return
      listeners = new ProgramListeners(parent, activatedCount, isTrial)
    },
    forKid({ options, numbers }, _, open) {
      const { parent } = server
      if (options.serves.kind !== 'app' || parent === undefined) return undefined
      const portWaitMs = portWaitInReload(parent.state)
      return listeners?.forKid(numbers, open) ?? { settings: () => ({ portWaitMs }) }
    },
    onEvent({ type }) {
      if (type === 'up' || type === 'reloaded') warnAboutAddressChanges()
    },
    // A program may call `listen()` after its kid is up.
    onTick: warnAboutAddressChanges,
    get reloadWarnings() {
      const isCurrent = unapplied?.generation === server.parent?.state.generations.current
      return isCurrent ? unapplied?.warnings : undefined
    },
    get listenError() {
      return listeners?.lastError
    },
    close: () => listeners?.sockets.close(),
  }
}
