/** Limits the number of kids by available memory, and recycles kids that exceed `maxRss`. */

import { oldestLeaving } from '../../core/kids/leaving.js'
import { UsageError } from '../../errors.js'
import type { Options } from '../../options/registry.js'
import type { Parent } from '../../parent/loop/parent.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { adviceOn, shortageLine } from './advice.js'
import { bytesOfKid } from './kid-memory.js'
import { memoryForKids, roomForKids } from './memory.js'
import { killsByMemory } from './memory-kills.js'

attachToServers((server) => ({
  check(options) {
    if (server.parent !== undefined && options.reloadStep === 'all') {
      refuseWithoutMemory(server.parent, options)
    }
    return []
  },
  memory: () => server.parent && memoryForKids(server.parent),
  look() {
    if (server.parent !== undefined) lookAt(server.parent)
  },
  wasOutOfMemory: killsByMemory(),
  hear(news) {
    if (news.type === 'memoryShort') server.announcer.write(shortageLine(news))
  },
  advise: adviceOn,
}))

function lookAt(parent: Parent): void {
  // Some kids have been draining for longer than a stop allows, and there is no memory for new
  // ones.
  if (oldestLeaving(parent.state, performance.now()) !== undefined && roomForKids(parent) === 0) {
    parent.tell({ type: 'crowded' })
  }
  const { maxRss, preload } = parent.options
  if (maxRss === undefined) return
  for (const kid of parent.state.kids.values()) {
    const pid = kid.outgoing === '' && kid.slots > 0 ? parent.pidOf(kid.number) : undefined
    const bytes = pid === undefined ? 0 : (bytesOfKid(pid, preload !== 'off', maxRss) ?? 0)
    const reason = `maxRss: ${Math.round(bytes / 1e6)} MB`
    if (bytes > maxRss) parent.tell({ type: 'recycle', kid: kid.number, reason })
  }
}

/**
 * Rejects a reload that needs all new kids alongside all old ones, if they would not fit into
 * memory.
 */
function refuseWithoutMemory(parent: Parent, { startKids, maxKids }: Options): void {
  const wanted = Math.min(maxKids, Math.max(startKids, parent.state.kids.size))
  const room = roomForKids(parent)
  if (room >= wanted) return
  throw new UsageError(
    `reloadStep all needs memory for ${wanted} more kids, but there is only room for ${room}: set it to a number`,
  )
}
