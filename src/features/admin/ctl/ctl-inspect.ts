/** `preforkd ctl profile` and `heap`: fetch from the inspector of a kid what the DevTools of Chrome open. */

import { setTimeout } from 'node:timers/promises'
import { UsageError } from '../../../errors.js'
import { InspectorClient, parsed } from '../../stacks/inspector-client.js'
import { type Control, RefusedError } from './ctl-client.js'

/** The longest message, in bytes. A profile is a single one. */
const mostBytes = 500_000_000

export type Write = (text: string) => void

/** What somebody looks for in a kid, and a file for it. */
const files = { profile: 'x.cpuprofile', heap: 'x.heapsnapshot', record: 'x.load' } as const

/** Throws UsageError if a person would see what is for a file. */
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

/** Writes what a kid has computed within so many seconds. @throws UsageError, RefusedError */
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

/** Writes what is in the memory of a kid, piece by piece: it may be more than fits into this process. */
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

/** Lets `act` use the inspector of a kid. @throws UsageError, RefusedError */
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
