/**
 * The routes that inspect a kid: its stack, its leaks, and its inspector for a CPU profile or a
 * heap snapshot. Control socket only.
 */

import type { ServerResponse } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import type { ServerView } from '../../parent/server/server-view.js'
import type { AdminInputs, InspectorAccess, KidInspection } from './inputs.js'
import {
  type AdminRequest,
  type AdminResponse,
  HttpError,
  parseQueryChoice,
  requireKid,
  type StreamResponse,
} from './route.js'

type InspectionsByKid = AdminInputs['inspections']

/** How long a kid may take to close its inspector. */
const closeTimeoutMs = 2_000

/** The longest time for which a client may use a kid's inspector. */
const maxSessionMs = 3_600_000

/** Returns a kid's call stack. */
export async function captureStack(
  server: ServerView,
  inspections: InspectionsByKid,
  { kidNumber }: AdminRequest,
): Promise<AdminResponse> {
  const inspection = requireInspection(server, inspections, kidNumber)
  const { stack, call, whyUnavailable } = await inspection.stack.capture()
  return {
    body: {
      stack,
      call,
      // The commands of other releases read this name too.
      whyClosed: whyUnavailable,
      state: server.parent?.getKidActivity(kidNumber).processSummary ?? '',
    },
  }
}

/**
 * Opens a kid's inspector for ?for=profile, ?for=record or ?for=heap. During a heap snapshot the
 * kid gets no orders. The client receives the address as a line of JSON, and the inspector stays
 * open until the client disconnects.
 */
export async function openInspector(
  server: ServerView,
  inspections: InspectionsByKid,
  { kidNumber, query }: AdminRequest,
): Promise<StreamResponse> {
  const isForHeap = parseQueryChoice(query, 'for', ['profile', 'record', 'heap']) === 'heap'
  const { inspector } = requireInspection(server, inspections, kidNumber)
  await waitUntilFree(inspector, kidNumber)
  const setKidInspected = (on: boolean) => {
    if (isForHeap) server.parent?.dispatch({ type: 'inspected', kid: kidNumber, on })
  }
  const stream = async (response: ServerResponse) => {
    // The client may have disconnected meanwhile.
    if (response.destroyed) return
    const clientClosed = new Promise((resolve) => response.once('close', resolve))
    const session = inspector.withInspector(async (client) => {
      setKidInspected(true)
      inspector.inspectorNotices.expectClient()
      response.writeHead(200, { 'Content-Type': 'application/json', Connection: 'close' })
      response.write(`${JSON.stringify({ address: client.address })}\n`)
      await Promise.race([clientClosed, client.closed])
      setKidInspected(false)
    }, maxSessionMs)
    await session.catch(() => {})
    if (!response.headersSent) {
      const reason = inspector.whyClosed || 'it is not running JavaScript right now'
      throw new HttpError(409, `the inspector of kid ${kidNumber} did not open: ${reason}`)
    }
    response.end()
  }
  return { stream }
}

/** Samples the allocations of one kid or of all for ?seconds=N, and returns what is still alive. */
export async function sampleLeaks(
  server: ServerView,
  inputs: AdminInputs,
  { kidNumber, query }: AdminRequest,
): Promise<AdminResponse> {
  const seconds = Number(query.get('seconds') ?? 10)
  if (!(seconds > 0 && seconds <= 600)) throw new HttpError(400, 'seconds must be from 1 to 600')
  const only = Number.isNaN(kidNumber) ? undefined : kidNumber
  if (only !== undefined) requireKid(server, only)
  const kids = await inputs.sampleLeaks(only, 1_000 * seconds)
  if (kids.length > 0) return { body: { kids } }
  const reason =
    server.options.leakGuard === 'off' ? 'leakGuard is off' : 'that takes a Node.js kid that is up'
  throw new HttpError(409, `no heap can be sampled: ${reason}`)
}

function requireInspection(
  server: ServerView,
  inspections: InspectionsByKid,
  number: number,
): KidInspection {
  requireKid(server, number)
  const inspection = inspections.get(number)
  if (inspection === undefined) {
    throw new HttpError(
      409,
      `kid ${number} is not a Node.js process, or has a debugger attached (inspectKids)`,
    )
  }
  return inspection
}

async function waitUntilFree(inspector: InspectorAccess, number: number): Promise<void> {
  // The previous client has its response, but the kid may not have closed its inspector yet.
  const deadline = performance.now() + closeTimeoutMs
  while (inspector.isBusy && performance.now() < deadline) await delay(10)
  if (inspector.isBusy) throw new HttpError(409, `kid ${number} is already being inspected`)
}
