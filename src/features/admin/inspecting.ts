/**
 * The routes that inspect a kid: its stack, and its inspector for a CPU profile or a heap snapshot.
 * Control socket only.
 */

import type { ServerResponse } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import type { Preforker } from '../../parent/server/preforker.js'
import { Stacks } from '../stacks/in-parent.js'
import type { Inspection } from '../stacks/inspection.js'
import { type Answer, type Asked, oneOf, parentOf, Refusal, type Stream } from './resource.js'

/** How long a kid may take to close its inspector. */
const closing = 2_000

/** The longest time for which a client may use a kid's inspector. */
const longest = 3_600_000

/** Pauses a kid briefly and returns its call stack. */
export async function stackOf(server: Preforker, { number }: Asked): Promise<Answer> {
  const inspection = await inspectionOf(server, number)
  await inspection.examine()
  const { stack = [], call = '' } = inspection.found ?? {}
  const { whyClosed } = inspection
  return { body: { stack, call, whyClosed, state: server.parent?.doing(number).was ?? '' } }
}

/**
 * Opens a kid's inspector for ?for=profile, ?for=record or ?for=heap. During a heap snapshot the
 * kid gets no orders. The client receives the address as a line of JSON, and the inspector stays
 * open until the client disconnects.
 */
export async function lend(server: Preforker, { number, query }: Asked): Promise<Stream> {
  const isForHeap = oneOf(query, 'for', ['profile', 'record', 'heap']) === 'heap'
  const inspection = await inspectionOf(server, number)
  const stop = (on: boolean) => {
    if (isForHeap) server.parent?.tell({ type: 'inspected', kid: number, on })
  }
  const stream = async (response: ServerResponse) => {
    // The client may have disconnected meanwhile.
    if (response.destroyed) return
    const returned = new Promise((resolve) => response.once('close', resolve))
    const lent = inspection.use(async (client) => {
      stop(true)
      inspection.notices.expectClient()
      response.writeHead(200, { 'Content-Type': 'application/json', Connection: 'close' })
      response.write(`${JSON.stringify({ address: client.address })}\n`)
      await Promise.race([returned, client.closed])
      stop(false)
    }, longest)
    await lent.catch(() => {})
    if (!response.headersSent) {
      const why = inspection.whyClosed || 'it is not running JavaScript right now'
      throw new Refusal(409, `the inspector of kid ${number} did not open: ${why}`)
    }
    response.end()
  }
  return { stream }
}

async function inspectionOf(server: Preforker, number: number): Promise<Inspection> {
  parentOf(server, number)
  const inspection = server.part(Stacks)?.inspections.get(number)
  if (inspection === undefined) {
    throw new Refusal(
      409,
      `kid ${number} is not a Node.js process, or has a debugger attached (inspectKids)`,
    )
  }
  // The parent may be inspecting the kid itself, because it is blocked.
  await inspection.examining
  // The previous client has its response, but the kid may not have closed its inspector yet.
  for (const end = performance.now() + closing; inspection.isBusy && performance.now() < end; ) {
    await delay(10)
  }
  if (inspection.isBusy) throw new Refusal(409, `kid ${number} is already being inspected`)
  return inspection
}
