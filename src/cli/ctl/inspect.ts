/**
 * `preforkd ctl profile` and `heap`: fetch a CPU profile or a heap snapshot from a kid's inspector,
 * for Chrome DevTools.
 */

import { setTimeout } from 'node:timers/promises'
import { UsageError } from '../../common/errors.js'
import { InspectorClient, parseMessage } from '../../system/processes/inspector-client.js'
import { type ControlClient, RequestRefusedError } from './client.js'

/** A whole CPU profile arrives as one inspector message. */
const maxMessageBytes = 500_000_000

export type WriteOutput = (text: string) => void

/** The suggested file name for each kind of capture. */
const exampleFileNames = {
  profile: 'x.cpuprofile',
  heap: 'x.heapsnapshot',
  record: 'x.load',
} as const

/** Throws UsageError if stdout is a terminal, because this output is meant for a file. */
export function requireRedirectedOutput(kind: keyof typeof exampleFileNames): void {
  if (!process.stdout.isTTY) return
  const reader =
    kind === 'record'
      ? 'pass that file to preforkd simulate --from'
      : 'open that file in Chrome DevTools'
  throw new UsageError(
    `this output is not meant for a terminal: add > ${exampleFileNames[kind]}, and ${reader}`,
  )
}

/**
 * Profiles a kid's CPU for `seconds` and writes the result.
 * @throws UsageError, RequestRefusedError
 */
export async function saveCpuProfile(
  control: ControlClient,
  kid: string,
  seconds: number,
  write: WriteOutput,
) {
  requireRedirectedOutput('profile')
  await withKidInspector(control, kid, 'profile', async (client) => {
    await client.call('Profiler.enable')
    await client.call('Profiler.start')
    await Promise.race([setTimeout(1_000 * seconds, undefined, { ref: false }), client.closed])
    const { profile } = (await client.call('Profiler.stop')) as { profile: object }
    write(JSON.stringify(profile))
  })
}

/** Streams a kid's heap snapshot in chunks, because it may not fit into this process's memory. */
export async function saveHeapSnapshot(control: ControlClient, kid: string, write: WriteOutput) {
  requireRedirectedOutput('heap')
  await withKidInspector(control, kid, 'heap', async (client) => {
    client.on('HeapProfiler.addHeapSnapshotChunk', (message) => {
      const { params } = (parseMessage(message) ?? {}) as { params?: { chunk?: unknown } }
      write(String(params?.chunk ?? ''))
    })
    await client.call('HeapProfiler.takeHeapSnapshot', { reportProgress: false })
  })
}

/**
 * Calls `use` with a client for the kid's inspector.
 * @throws UsageError, RequestRefusedError
 */
export async function withKidInspector(
  control: ControlClient,
  kid: string,
  kind: keyof typeof exampleFileNames,
  use: (client: InspectorClient) => Promise<void>,
): Promise<void> {
  await control.withTemporaryEndpoint(`/kids/${kid}/inspector?for=${kind}`, async (address) => {
    const client = await InspectorClient.open(
      address,
      maxMessageBytes,
      new AbortController().signal,
    )
    try {
      await use(client)
    } catch {
      throw new RequestRefusedError(`kid ${kid} has exited, or its ${kind} is too large`)
    } finally {
      client.close()
    }
  })
}
