/**
 * Repairs listeners that a kid has tampered with. Kids share them, so one kid's change affects all.
 */

import type { Meddled, Meddling } from '../../core/events.js'
import { SystemError } from '../../errors.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { traitsOf } from '../../options/serves.js'
import type { LogLine } from '../../parent/news/log-lines.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { Guard } from './guard.js'

attachToServers((server) => {
  let guard: Guard | undefined
  return {
    begin() {
      const { sockets, options } = server
      const { isCommanded: commanded } = traitsOf(options.serves)
      guard = new Guard(sockets, { commanded, backlog: options.backlog })
    },
    opened: (number, listener) => guard?.opened(number, listener),
    look() {
      const { parent } = server
      const found = guard?.look((number) => parent?.state.listeners[number]?.open === true)
      for (const each of found ?? []) parent?.tell({ type: 'meddled', ...each })
    },
    hear(news) {
      if (news.type !== 'meddled') return
      const listener = server.sockets[news.listener]
      const address = listener === undefined ? '' : formatListenAddress(listener.address)
      server.announcer.write(meddlingLine(news, address))
      if (news.code === undefined) return
      // The listener cannot be repaired, so stop the server. A restart opens a new one.
      const why = 'a kid shut it down, so the server is stopping'
      server.life.fail(new SystemError(`listening again at ${address}`, news.code, why))
    },
  }
})

/** Formats the log line for a tampered listener: what changed, and whether it was repaired. */
function meddlingLine({ done, code }: Meddled, address: string): LogLine {
  const what = done.map((each) => whatWasDone[each] ?? `had its ${each} changed`).join(', ')
  const end = code === undefined ? 'this was repaired' : 'this cannot be repaired'
  const text = `some kid has meddled with the listener ${address}: it ${what}; ${end}`
  return ['error', { done, code }, text]
}

/** Descriptions that follow "it". All other kinds of tampering are changed socket options. */
const whatWasDone: { readonly [done in Meddling]?: string } = {
  shut: 'was shut down, and waiting clients were reset',
  blocking: 'was set to blocking mode',
}
