/** The public API of `preforkd/ipc`. Only re-exports. */

export {
  Channel,
  type ChannelOptions,
  type ChannelTraffic,
  type Listener,
} from './ipc/channel.js'
export type { ChannelEnd, ChannelEnds } from './ipc/ends.js'
export { ChannelError, type ChannelErrorCode } from './ipc/errors.js'
export type { Data } from './ipc/frames.js'
export type { Answerer } from './ipc/questions.js'
