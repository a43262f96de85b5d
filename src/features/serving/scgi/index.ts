/** The public API of `preforkd/scgi`. Only re-exports. */

export type { Handler, Kid } from '../../../kid/runtime/handler/handler.js'
export type { CgiHeaderPairs, CgiHeaders } from './cgi-response.js'
export { ScgiClientError } from './client-error.js'
export { type Produce, scgi } from './handler.js'
export type { ScgiEnv } from './header-parser.js'
export type { ScgiOptions } from './limits.js'
export { listParameters } from './list-parameters.js'
export {
  type CgiLike,
  type CgiResponse,
  type CgiStream,
  produceCgiLike,
} from './produce-cgi-like.js'
