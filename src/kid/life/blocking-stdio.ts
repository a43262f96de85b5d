/** Makes a kid's writes to stdout and stderr synchronous, as they are for a file or a terminal. */

interface PipeStream {
  readonly _handle?: { setBlocking?(isBlocking: boolean): number }
}

/**
 * Node.js queues in memory what a full pipe does not take, and `process.exit()` discards that queue:
 * after 64 kB of output at once, the app's last error would be lost. The queue also has no limit.
 * The parent never stops reading, even if its own log is stuck, so a write waits only briefly.
 */
export function makeStdioBlocking(): void {
  for (const name of ['stdout', 'stderr']) {
    const original = Object.getOwnPropertyDescriptor(process, name)
    const create = original?.get
    if (original === undefined || create === undefined || !original.configurable) continue
    // Node.js creates the stream on first use, and a kid that prints nothing should not pay for it.
    Object.defineProperty(process, name, {
      ...original,
      get(): PipeStream {
        const stream: PipeStream = create.call(process)
        stream._handle?.setBlocking?.(true)
        Object.defineProperty(process, name, original)
        return stream
      },
    })
  }
}
