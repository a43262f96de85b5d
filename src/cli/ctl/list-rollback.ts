/**
 * Decides which servers the rollback of a list leaves alone. Each server knows only its own previous
 * release, which is one too far back if it has missed the last deploy.
 */

import type { SymlinkHistory } from '../../parent/loop/releases.js'
import { ignoreFailedRequest } from './client.js'
import type { CommandTarget } from './targets.js'

/** What the decision needs to know about a running server. */
export interface RollbackCandidate {
  readonly name: string
  /** Set while a new release runs beside the current one: by `--canary`, or in any reload. */
  readonly trial?: 'canary' | 'check' | undefined
  /** Whether its symlink points to another release than the current one. */
  readonly hasNextRelease?: boolean
  readonly symlinks: readonly SymlinkHistory[]
}

/** Asks the servers, and resolves like `chooseSkippedInRollback`. */
export async function findSkippedInRollback(
  targets: readonly CommandTarget[],
): Promise<Map<string, string>> {
  // The rollback itself reports what is wrong with a server.
  const requests = targets.map((target) => fetchCandidate(target).catch(ignoreFailedRequest))
  return chooseSkippedInRollback((await Promise.all(requests)).filter((each) => each !== undefined))
}

async function fetchCandidate(target: CommandTarget): Promise<RollbackCandidate | undefined> {
  const { name, controlClient } = target
  if (controlClient === undefined) return undefined
  const { canary, generation, release } = await controlClient.getStatus()
  const { symlinks } = await controlClient.get<{ symlinks: SymlinkHistory[] }>('/configuration')
  const server = { name, symlinks, hasNextRelease: release?.next !== undefined }
  if (canary === null || canary.new.generation === generation) return server
  return { ...server, trial: canary.durationMs > 0 ? 'canary' : 'check' }
}

/** Returns the reason for each server to skip, by name. Pure. */
export function chooseSkippedInRollback(
  servers: readonly RollbackCandidate[],
): Map<string, string> {
  const reasons = new Map<string, string>()
  const trials = servers.filter(({ trial }) => trial !== undefined)
  for (const server of servers) {
    const reason =
      trials.length > 0 ? explainSkipInTrial(server, trials) : explainSkip(server, servers)
    if (reason !== undefined) reasons.set(server.name, reason)
  }
  return reasons
}

function explainSkipInTrial(
  server: RollbackCandidate,
  trials: readonly RollbackCandidate[],
): string | undefined {
  // In an ordinary reload, a worker has the new release while a web server is still checking it.
  const isAheadOf = ({ trial, symlinks }: RollbackCandidate): boolean =>
    trial === 'check' &&
    !server.hasNextRelease &&
    symlinks.some(({ path, current }) =>
      server.symlinks.some((own) => own.path === path && own.current.target !== current.target),
    )
  return server.trial !== undefined || trials.some(isAheadOf) ? undefined : 'it has no canary'
}

function explainSkip(
  server: RollbackCandidate,
  servers: readonly RollbackCandidate[],
): string | undefined {
  for (const { path, current, previous } of server.symlinks) {
    const shared = servers.flatMap(({ symlinks }) => symlinks.filter((each) => each.path === path))
    const newest = findNewestTarget(shared)
    if (current.target === newest) continue
    if (previous?.target !== newest)
      return `it never took ${newest}, and stays on ${current.target}`
    // It would return to the release that the others are leaving.
    if (shared.some((each) => each.current.target === newest && each.previous !== undefined))
      return `it has left ${newest} already, and stays on ${current.target}`
  }
  return undefined
}

/** The symlink itself cannot tell, because the user may have pointed it back already. */
function findNewestTarget(histories: readonly SymlinkHistory[]): string | undefined {
  const all = histories.flatMap(({ current, previous }) => [current, previous ?? current])
  // A scheduled run can be the first to take a release, but it does not deploy one again.
  const changes = all.filter(
    ({ target, isFollowed }) =>
      !isFollowed || all.every((each) => each.isFollowed || each.target !== target),
  )
  const running = changes.filter((each) => histories.some(({ current }) => current === each))
  // A release does not become new because a further server joins those that run it.
  const deploys = changes.filter(
    ({ target, at }) => !running.some((each) => each.target === target && each.at < at),
  )
  return deploys.sort((one, other) => other.at - one.at)[0]?.target
}
