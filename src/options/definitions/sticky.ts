/** The `sticky` option, for sessions that live in the memory of one kid. */

import { handlersOnlyConflict, type OptionDefinitions } from '../option-definition.js'
import { type KeywordInput, type OptionKind, throwInvalidValue } from '../option-kinds.js'

/** Which requests go to the kid that created their session. */
export type StickyMode = 'auto' | 'off' | `cookie:${string}`

/** A cookie's name is a token (RFC 6265, 4.1.1), and is case-sensitive. */
const stickyPattern = /^(?:(auto|off)|cookie:([\w!#$%&'*+.^`|~-]+))$/i

const stickyKind: OptionKind<KeywordInput<StickyMode>, StickyMode> = {
  placeholder: 'auto|off|cookie:NAME',
  parse(input, label) {
    const text = input === false ? 'off' : input
    const [, word, cookie] = (typeof text === 'string' && stickyPattern.exec(text)) || []
    if (cookie !== undefined) return `cookie:${cookie}`
    if (word !== undefined) return word.toLowerCase() as StickyMode
    return throwInvalidValue(label, 'auto, off or cookie:NAME, such as cookie:connect.sid', input)
  },
  format: String,
}

export const stickyOptionDefinitions = {
  sticky: {
    kind: stickyKind,
    default: 'auto',
    description:
      'Which requests are routed to the kid that created their session. With auto, those of Socket.IO and MCP are. With cookie:NAME, so are requests with that session cookie. With off, none are.',
    consumers: ['parent', 'kid'],
    excludes: [handlersOnlyConflict],
  },
} satisfies OptionDefinitions
