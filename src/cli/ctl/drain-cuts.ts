/** Prints what the kids have left unfinished in a stop or a reload. */

import { setTimeout as sleep } from 'node:timers/promises'
import { PreforkdError } from '../../common/errors.js'
import type { DrainCut, DrainReport } from '../../features/admin/report/drain-cuts.js'
import type { ControlClient } from './client.js'

const pollIntervalMs = 100
/** Old kids may drain for minutes, which a deploy must not wait for. Most need a moment. */
const shortDrainWaitMs = 1_000
/** A kid whose timeout is nearer than this is followed to its end. */
const maxDrainWaitMs = 10_000

/** One line for each cut. The answer to a stop omits an empty list. */
export function formatDrainCuts(cuts: readonly DrainCut[] = []): string {
  return cuts.map(({ kid, message }) => `kid ${kid}: ${message}\n`).join('')
}

/** Waits briefly for the old kids of a reload that began at `since`, and prints their cuts. */
export async function printDrainCutsAfterReload(
  control: ControlClient,
  since: number,
  write: (text: string) => void,
): Promise<void> {
  const startedAt = performance.now()
  try {
    for (;;) {
      const { cuts, draining } = await control.get<DrainReport>(`/drains?since=${since}`)
      const waitedMs = performance.now() - startedAt
      const isAwaited = draining.some(
        ({ leftMs }) => waitedMs < shortDrainWaitMs || waitedMs + leftMs < maxDrainWaitMs,
      )
      if (!isAwaited) {
        if (cuts.length > 0) write(formatDrainCuts(cuts))
        if (draining.length > 0) process.stderr.write(formatDrainingHint(draining.length))
        return
      }
      await sleep(pollIntervalMs)
    }
  } catch (error) {
    // The reload has succeeded, even if its drains cannot be read.
    if (!(error instanceof PreforkdError)) throw error
  }
}

function formatDrainingHint(count: number): string {
  const kids = count === 1 ? '1 old kid is' : `${count} old kids are`
  return `preforkd: ${kids} still draining: the log will name anything that is cut off\n`
}
