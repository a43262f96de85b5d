/**
 * Programs that call `listen()` themselves. The parent opens their listeners and presents their
 * kids as one cluster.
 */

import { KidError } from '../../errors.js'
import { nodeFlags } from '../../parent/kids/spawn/node-arguments.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { ServerMessages } from '../messages/in-parent.js'
import { Cluster } from './parent/cluster.js'
import { ProgramPlaces, portWaitInReload } from './parent/program-places.js'
import { nameSlowStarts } from './parent/slow-starts.js'
import { whyNoProgram } from './program-file.js'
import { Units } from './unit/parent/units.js'

attachToServers((server) => {
  const messages = server.part(ServerMessages)
  return messages && new Cluster(server, messages)
})

attachToServers((server) => new Units(server))

attachToServers(nameSlowStarts)

attachToServers((server) => {
  /** Set only if the option `listen` is empty, so that programs choose their addresses. */
  let places: ProgramPlaces | undefined
  let isTrial = false
  const warnOfKeptAddresses = () => {
    const { parent, log } = server
    if (parent === undefined) return
    const warnings = places?.keptAddresses.takeWarnings(parent) ?? []
    if (warnings.length === 0) return
    for (const warning of warnings) log.warn(warning)
    server.unapplied = { generation: parent.state.generations.current, warnings }
  }
  return {
    check(options) {
      const { serves, listen } = options
      if (serves.kind !== 'app' || listen.length > 0) return []
      const flags = nodeFlags(options).map(({ name }) => name)
      const missing = whyNoProgram(serves.path, flags)
      if (missing !== undefined) throw new KidError(missing)
      return []
    },
    onlyTry() {
      isTrial = true
    },
    begin() {
      const { parent, options, life } = server
      if (parent === undefined || options.listen.length > 0) return
      places = new ProgramPlaces(parent, life.handed, isTrial)
    },
    forKid({ options, numbers }, _, open) {
      const { parent } = server
      if (options.serves.kind !== 'app' || parent === undefined) return undefined
      const portWaitMs = portWaitInReload(parent.state)
      return places?.forKid(numbers, open) ?? { settings: () => ({ portWaitMs }) }
    },
    hear({ type }) {
      if (type === 'up' || type === 'reloaded') warnOfKeptAddresses()
    },
    // A program may call `listen()` after its kid is up.
    look: warnOfKeptAddresses,
    get refusal() {
      return places?.refused
    },
    close: () => places?.sockets.close(),
  }
})
