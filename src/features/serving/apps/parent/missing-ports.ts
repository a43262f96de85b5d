/** Names the ports that a reload has waited for in vain. */

import { servesListener } from '../../../../core/kids/kid-record.js'
import { isExiting } from '../../../../core/kids/kid-states.js'
import { formatListenAddress, type SocketAddress } from '../../../../options/listen-address.js'
import { type LinePipe, openLinePipe } from '../../../../parent/kids/line-pipe.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { listenersServedByAllKids, portWaitMsDuringReload } from './app-listeners.js'

/** `warnings` is for the command, once the reload has succeeded. */
export function trackMissingPorts(server: ServerView): ParentFeature & { warnings(): string[] } {
  let awaited = { generation: 0, addresses: [] as SocketAddress[], reportedByKid: '' }
  let pipe: LinePipe | undefined
  return {
    createKidResource({ options, identifiers: { generation, workerOf } }, _, open) {
      const { parent } = server
      if (parent === undefined || options.serves.kind !== 'app' || workerOf !== undefined) return
      if (portWaitMsDuringReload(parent.state) === undefined) return
      const numbers = listenersServedByAllKids(parent.state)
      const addresses = numbers.flatMap((number) => parent.listeners[number]?.address ?? [])
      const own = { generation, addresses, reportedByKid: '' }
      awaited = own
      if (options.listen.length === 0 || addresses.length === 0) return
      // With the option `listen`, only the kid knows which listeners its app has claimed.
      const onLines = (lines: string): void => {
        own.reportedByKid = lines.split('\n').at(-2) ?? ''
      }
      pipe = openLinePipe('progressFd', onLines, open)
      return pipe
    },
    warnings() {
      const { parent } = server
      if (parent?.state.generations.current !== awaited.generation) return []
      pipe?.flush()
      const kids = [...parent.state.kids.values()].filter((kid) => !isExiting(kid))
      const served = parent.listeners
        .filter((_, number) => kids.some((kid) => servesListener(kid, number)))
        .map(({ address }) => portOrPath(address))
      const missing = awaited.addresses.filter((each) => !served.includes(portOrPath(each)))
      const text = missing.map(formatListenAddress).join(', ') || awaited.reportedByKid
      return text === '' ? [] : [`the new release has not opened ${text} so far`]
    },
  }
}

function portOrPath(address: SocketAddress): number | string {
  return address.kind === 'tcp' ? address.port : address.path
}
