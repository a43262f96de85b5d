/**
 * Answers a reload or an upgrade that a kid itself has requested, as a deploy hook does. If that kid
 * must exit before its successor starts, it would wait for the command, and the command for it.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { KidNumber } from '../../core/id-types.js'
import { replacesInPlace } from '../../core/rollout/strategies.js'
import type { ServerView } from '../../parent/server/server-view.js'
import { sessionOf } from '../../system/processes/process.js'
import type { AdminClient } from './acceptor.js'
import { type AdminResponse, HttpError } from './route.js'

const pollIntervalMs = 20

/**
 * The kid that runs this client, if a change can end only after its exit. Each kid has its own
 * session, so a detached command does not count: it outlives the kid, and gets the result.
 */
export function findRequestingKid(
  { parent }: ServerView,
  { pid }: AdminClient,
): KidNumber | undefined {
  if (parent === undefined || !pid) return undefined
  const { settings, kids } = parent.state
  const session = replacesInPlace(settings) && !settings.isScheduled ? sessionOf(pid) : undefined
  if (session === undefined) return undefined
  return [...kids.keys()].find((kid) => parent.pidOf(kid) === session)
}

/** The refusal of a strict reload, whose caller relies on the result. */
export function strictReloadRefusal(kid: KidNumber): HttpError {
  return new HttpError(
    409,
    `strict is not possible: ${describeConflict(kid)}; run the command outside the app, or detached from it`,
  )
}

/**
 * Starts `change`, and responds as soon as that waits for the kid or for another change. An earlier
 * failure, such as an invalid configuration, still reaches the caller.
 */
export async function respondOnceStarted(
  server: ServerView,
  kid: KidNumber,
  change: () => Promise<AdminResponse>,
): Promise<AdminResponse> {
  const isQueued = server.state !== 'running'
  const result = change()
  for (;;) {
    // The race also handles a later rejection, which the server has logged.
    const response = await Promise.race([result, sleep(pollIntervalMs, undefined)])
    if (response !== undefined) return response
    const { stage, replaceReason } = server.parent?.state.kids.get(kid) ?? {}
    if (isQueued || stage !== 'up' || replaceReason !== '') break
  }
  const started = `${describeConflict(kid)}, so only the log and preforkd status will have the result`
  // The commands of 0.12.0 do not know `started`, but print the warnings.
  return { body: { ok: true, started, warnings: [`it has only started: ${started}`] } }
}

function describeConflict(kid: KidNumber): string {
  return `kid ${kid} runs this command, and must exit before its successor starts`
}
