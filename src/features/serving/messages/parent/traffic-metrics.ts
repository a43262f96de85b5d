/** The Prometheus metrics of the message traffic. */

import { type Metric, seriesByLabel } from '../../../../parent/reporting/metric-rows.js'
import type { ChannelTraffic } from '../../../../protocol/messaging.js'

export function trafficMetrics({ received, sent, waiting, dropped }: ChannelTraffic): Metric[] {
  const seriesPerDirection = (select: (direction: typeof sent) => number) =>
    seriesByLabel('way', [
      ['from kids', select(received)],
      ['to kids', select(sent)],
    ])
  // biome-ignore format: one per line
  return [
    ['counter', 'messages_total', 'Messages, including requests and replies.', seriesPerDirection(({ messages }) => messages)],
    ['counter', 'message_bytes_total', 'Total size of messages.', seriesPerDirection(({ bytes }) => bytes)],
    ['counter', 'messages_lost_total', 'Messages dropped because the send buffer was full.', dropped],
    ['gauge', 'message_bytes_waiting', 'Bytes that kids have not read yet.', waiting],
  ]
}
