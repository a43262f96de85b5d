/** Whether the options allow the newest request to be served first. Asked by the parent and by kids. */

interface Settings {
  /** Undefined in a kid whose parent is of an earlier release. */
  readonly queueOrder?: 'adaptive' | 'fifo'
  readonly overload: 'graceful' | 'abrupt'
  readonly maxOrders?: number | undefined
}

/** The classic round, with one order at a time, stays as the essay describes it. */
export function mayReorder({ queueOrder, overload, maxOrders }: Settings): boolean {
  return queueOrder === 'adaptive' && overload === 'graceful' && maxOrders !== 1
}
