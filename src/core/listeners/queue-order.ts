/** Whether the options allow serving the newest request first. Shared by the parent and kids. */

interface QueueOrderSettings {
  readonly queueOrder: 'adaptive' | 'adaptive-all' | 'fifo'
  readonly overload: 'graceful' | 'abrupt'
  readonly maxOrders?: number | undefined
}

/** The classic round (`maxOrders: 1`, one order at a time) is never reordered. */
export function canReorderQueue({ queueOrder, overload, maxOrders }: QueueOrderSettings): boolean {
  const isAdaptive = queueOrder === 'adaptive' || queueOrder === 'adaptive-all'
  return isAdaptive && overload === 'graceful' && maxOrders !== 1
}
