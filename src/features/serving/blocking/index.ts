/** The public API for blocking handlers. Only re-exports. */

export { BlockingConnection } from './connection.js'
export { ConnectionError, ConnectionTimeout } from './errors.js'
export {
  type BlockingProduce,
  type CgiFiles,
  produceCgiLike,
  type RequestInput,
  type ResponseOutput,
} from './scgi.js'
export type { BlockingHandler } from './serve-sequentially.js'
