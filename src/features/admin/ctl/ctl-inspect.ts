/**
 * `preforkd ctl profile` and `heap`: fetch a CPU profile or a heap snapshot from a kid's inspector,
 * for Chrome DevTools.
 */

import { setTimeout } from 'node:timers/promises'
import { UsageError } from '../../../errors.js'
import { InspectorClient, parsed } from '../../stacks/inspector-client.js'
import { type Control, RefusedError } from './ctl-client.js'

/** A whole CPU profile arrives as one inspector message. */
const mostBytes = 500_000_000

export type Write = (text: string) => void

/** The suggested file name for each kind of capture. */
const files = { profile: 'x.cpuprofile', heap: 'x.heapsnapshot', record: 'x.load' } as const

/** Throws UsageError if stdout is a terminal, because this output is meant for a file. */
export function mustHaveFile(what: keyof typeof files): void {
  if (!process.stdout.isTTY) return
  const reader =
    what === 'record'
      ? 'pass that file to preforkd simulate --from'
      : 'open that file in Chrome DevTools'
  throw new UsageError(
    `this output is not meant for a terminal: add > ${files[what]}, and ${reader}`,
  )
}

/** Profiles a kid's CPU for `seconds` and writes the result. @throws UsageError, RefusedError */
export async function saveProfile(control: Control, kid: string, seconds: number, write: Write) {
  mustHaveFile('profile')
  await inspect(control, kid, 'profile', async (client) => {
    await client.ask('Profiler.enable')
    await client.ask('Profiler.start')
    await Promise.race([setTimeout(1_000 * seconds, undefined, { ref: false }), client.closed])
    const { profile } = (await client.ask('Profiler.stop')) as { profile: object }
    write(JSON.stringify(profile))
  })
}

/** Streams a kid's heap snapshot in chunks, because it may not fit into this process's memory. */
export async function saveHeap(control: Control, kid: string, write: Write) {
  mustHaveFile('heap')
  await inspect(control, kid, 'heap', async (client) => {
    client.on('HeapProfiler.addHeapSnapshotChunk', (message) => {
      const { params } = (parsed(message) ?? {}) as { params?: { chunk?: unknown } }
      write(String(params?.chunk ?? ''))
    })
    await client.ask('HeapProfiler.takeHeapSnapshot', { reportProgress: false })
  })
}

/** Calls `use` with a client for the kid's inspector. @throws UsageError, RefusedError */
export async function inspect(
  control: Control,
  kid: string,
  what: keyof typeof files,
  act: (client: InspectorClient) => Promise<void>,
): Promise<void> {
  await control.borrow(`/kids/${kid}/inspector?for=${what}`, async (address) => {
    const client = await InspectorClient.open(address, mostBytes, new AbortController().signal)
    try {
      await act(client)
    } catch {
      throw new RefusedError(`kid ${kid} has exited, or its ${what} is too large`)
    } finally {
      client.close()
    }
  })
}
