/**
 * Programs that call `listen()` themselves. The parent opens their listeners and presents their
 * kids as one cluster.
 */

import { KidError } from '../../common/errors.js'
import { nodeFlags } from '../../parent/kids/spawn/node-arguments.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { ServerMessages } from '../messages/in-parent.js'
import { ClusterRelay } from './parent/cluster.js'
import { ProgramListeners, portWaitInReload } from './parent/program-listeners.js'
import { warnAboutSlowStarts } from './parent/slow-starts.js'
import { checkProgramFile } from './program-file.js'
import { UnitRegistry } from './unit/parent/units.js'

attachToServers((server) => {
  const messages = server.part(ServerMessages)
  return messages && new ClusterRelay(server, messages)
})

attachToServers((server) => new UnitRegistry(server))

attachToServers(warnAboutSlowStarts)

attachToServers((server) => {
  /** Set only if the option `listen` is empty, so that programs choose their addresses. */
  let listeners: ProgramListeners | undefined
  let isTrial = false
  const warnAboutAddressChanges = () => {
    const { parent, log } = server
    if (parent === undefined) return
    const warnings = listeners?.addressChanges.takeWarnings(parent) ?? []
    if (warnings.length === 0) return
    for (const warning of warnings) log.warn(warning)
    server.unapplied = { generation: parent.state.generations.current, warnings }
  }
  return {
    check(options) {
      const { serves, listen } = options
      if (serves.kind !== 'app' || listen.length > 0) return []
      const flags = nodeFlags(options).map(({ name }) => name)
      const problem = checkProgramFile(serves.path, flags)
      if (problem !== undefined) throw new KidError(problem)
      return []
    },
    enableTrialMode() {
      isTrial = true
    },
    begin() {
      const { parent, options, lifecycle } = server
      if (parent === undefined || options.listen.length > 0) return
      listeners = new ProgramListeners(parent, lifecycle.activatedCount, isTrial)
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
    get startError() {
      return listeners?.lastError
    },
    close: () => listeners?.sockets.close(),
  }
})
