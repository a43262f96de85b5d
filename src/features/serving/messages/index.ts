/** The public API of `preforkd/ipc`. Only re-exports. */

export type {
  Answerer,
  ChannelTraffic,
  Data,
} from '../../../protocol/messaging.js'
export { Channel, type ChannelOptions, type Listener } from './ipc/channel.js'
export type { ChannelEnd, ChannelEnds } from './ipc/channel-ends.js'
export { ChannelError, type ChannelErrorCode } from './ipc/errors.js'
