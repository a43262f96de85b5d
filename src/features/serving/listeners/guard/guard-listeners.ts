/**
 * Repairs listeners that a kid has tampered with. Kids share them, so one kid's change affects all.
 */

import { SystemError } from '../../../../common/errors.js'
import type { ListenerTampering, TamperReport } from '../../../../core/events.js'
import { formatListenAddress } from '../../../../options/listen-address.js'
import { kidTraitsOf } from '../../../../options/serve-target.js'
import type { ListenerWatcher, ParentFeature } from '../../../../parent/loop/features.js'
import type { LogLine } from '../../../../parent/reporting/log-lines.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { ListenerGuard } from './guard.js'

export function guardListeners(server: ServerView): ParentFeature & ListenerWatcher {
  let guard: ListenerGuard | undefined
  return {
    beforeFirstSpawn() {
      const { allListeners, options } = server
      const { takesOrders } = kidTraitsOf(options.serves)
      guard = new ListenerGuard(allListeners, { takesOrders, backlog: options.backlog })
    },
    watchListener: (number, listener) => guard?.recordOpenedListener(number, listener),
    onTick() {
      const { parent } = server
      const tamperings = guard?.checkAndRepair(
        (number) => parent?.state.listeners[number]?.open === true,
      )
      for (const tampering of tamperings ?? [])
        parent?.dispatch({ type: 'listenerTampered', ...tampering })
    },
    onEvent(event) {
      if (event.type !== 'listenerTampered') return
      const listener = server.allListeners[event.listener]
      const address = listener === undefined ? '' : formatListenAddress(listener.address)
      server.reporter.write(tamperingLogLine(event, address))
      if (event.code === undefined) return
      // The listener cannot be repaired, so stop the server. A restart opens a new one.
      const detail = 'a kid shut it down, so the server is stopping'
      server.stopWithError(new SystemError(`listening again at ${address}`, event.code, detail))
    },
  }
}

/** Formats the log line for a tampered listener: what changed, and whether it was repaired. */
function tamperingLogLine({ done, code }: TamperReport, address: string): LogLine {
  const changes = done
    .map((each) => tamperingDescriptions[each] ?? `had its ${each} changed`)
    .join(', ')
  const outcome = code === undefined ? 'this was repaired' : 'this cannot be repaired'
  const text = `a kid has tampered with the listener ${address}: the socket that all kids share ${changes}; ${outcome}`
  return ['error', { event: 'listener.tampered', done, code }, text]
}

/** Descriptions that follow "the socket". Any other tampering is a changed socket option. */
const tamperingDescriptions: { readonly [done in ListenerTampering]?: string } = {
  shut: 'was shut down, and waiting clients were reset',
  blocking: 'was set to blocking mode',
}
