/** Prints what the kids have left unfinished in a stop or a reload, and what they may yet cut. */

import { setTimeout as sleep } from 'node:timers/promises'
import { pluralize } from '../../common/format.js'
import type { DrainCut, DrainingKid, DrainReport } from '../../features/admin/report/drain-cuts.js'
import { escapeInvisibleCharacters } from '../../parent/kids/sanitize.js'
import { type ControlClient, ignoreFailedRequest } from './client.js'

const pollIntervalMs = 100
/** Old kids may drain for minutes, which a deploy must not wait for. Most need a moment. */
const shortDrainWaitMs = 1_000
/** A kid whose timeout is nearer than this is followed to its end. */
const maxDrainWaitMs = 10_000
/** Further kids with requests are only counted. */
const maxNamedKids = 5

/** One line for each cut. The answer to a stop omits an empty list. */
export function formatDrainCuts(cuts: readonly DrainCut[] = []): string {
  return cuts.map(({ kid, message }) => `kid ${kid}: ${message}\n`).join('')
}

/**
 * Names the requests that old kids still serve, once for each kid, on stderr. Call it during the
 * reload too: with `--single`, that ends only when the old kid has exited.
 */
export class RunningRequestsNotice {
  readonly #reportedKids = new Set<number>()
  readonly #startedAt = performance.now()

  /** Never rejects for the server's sake, because the reload request reports that. */
  async poll(control: ControlClient): Promise<void> {
    this.print((await fetchDrains(control, Date.now()))?.draining ?? [])
  }

  print(draining: readonly DrainingKid[]): void {
    // A kid that has drained for longer does so for another reason than this reload.
    const reloadAgeMs = performance.now() - this.#startedAt
    const isDue = (drainedMs: number) => drainedMs >= shortDrainWaitMs && drainedMs <= reloadAgeMs
    const kids = draining.filter(
      ({ kid, active, drainedMs }) =>
        active > 0 && isDue(drainedMs) && !this.#reportedKids.has(kid),
    )
    if (kids.length === 0) return
    const lines = describeRunningRequests(kids)
    if (this.#reportedKids.size === 0) lines.push(leaveTimeoutHint)
    for (const { kid } of kids) this.#reportedKids.add(kid)
    process.stderr.write(lines.map((line) => `preforkd: ${line}\n`).join(''))
  }
}

const leaveTimeoutHint =
  'a request that still runs shortly before that time is cut off; --leave-timeout gives later reloads more time'

/** One line for each kid. */
export function describeRunningRequests(kids: readonly DrainingKid[]): string[] {
  const lines = kids.slice(0, maxNamedKids).map(({ kid, leftMs, active, label }) => {
    const requests = label ? escapeInvisibleCharacters(label) : pluralize(active, 'connection')
    return `old kid ${kid} has ${Math.round(leftMs / 1_000)} s left to finish ${requests}`
  })
  const others = kids.slice(maxNamedKids)
  const otherCount = others.reduce((sum, { active }) => sum + active, 0)
  if (others.length > 0)
    lines.push(
      `and ${pluralize(otherCount, 'connection')} in ${pluralize(others.length, 'more old kid')}`,
    )
  return lines
}

/** Waits briefly for the old kids of a reload that began at `since`, and prints their cuts. */
export async function printDrainCutsAfterReload(
  control: ControlClient,
  since: number,
  notice: RunningRequestsNotice,
  write: (text: string) => void,
): Promise<void> {
  const startedAt = performance.now()
  for (;;) {
    const report = await fetchDrains(control, since)
    // The reload has succeeded, even if its drains cannot be read.
    if (report === undefined) return
    const { cuts, draining } = report
    notice.print(draining)
    const waitedMs = performance.now() - startedAt
    const isAwaited = draining.some(
      ({ leftMs }) =>
        waitedMs < shortDrainWaitMs + pollIntervalMs || waitedMs + leftMs < maxDrainWaitMs,
    )
    if (!isAwaited) {
      if (cuts.length > 0) write(formatDrainCuts(cuts))
      if (draining.length > 0) process.stderr.write(formatDrainingHint(draining.length))
      return
    }
    await sleep(pollIntervalMs)
  }
}

function fetchDrains(control: ControlClient, since: number): Promise<DrainReport | undefined> {
  return control.get<DrainReport>(`/drains?since=${since}`).catch(ignoreFailedRequest)
}

function formatDrainingHint(count: number): string {
  const kids = count === 1 ? '1 old kid is' : `${count} old kids are`
  return `preforkd: ${kids} still draining: the log will name anything that is cut off\n`
}
