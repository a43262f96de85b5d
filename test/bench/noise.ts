/** Decides whether the machine was quiet enough for a section. No server's result counts. Pure. */

/** Each figure is a share, over the whole section. */
export interface Noise {
  /** Of the machine's CPU time, what processes outside the benchmark have used. */
  readonly otherCpu: number
  /** Of the machine's CPU time, what the hypervisor reports as stolen. */
  readonly steal: number
  /** Of an idle process's timers, those that were late, not counting its time in the run queue. */
  readonly lateTimers: number
}

/** Half of the latency from which a request counts as delayed. */
export const lateAfterMs = 5

/**
 * The tables are read for differences of a tenth in throughput, and of several points in the share
 * of delayed requests. Do not adjust these bounds to let a run pass.
 */
export const maxNoise: Noise = { otherCpu: 0.05, steal: 0.05, lateTimers: 0.02 }

export function isQuiet({ otherCpu, steal, lateTimers }: Noise): boolean {
  return (
    otherCpu <= maxNoise.otherCpu && steal <= maxNoise.steal && lateTimers <= maxNoise.lateTimers
  )
}

/** The second run counts, even if it is noisier than the first. */
export async function repeatOnceIfNoisy<T extends { readonly noise: Noise }>(
  measure: () => Promise<T>,
): Promise<T & { readonly isRepeat?: boolean }> {
  const first = await measure()
  return isQuiet(first.noise) ? first : { ...(await measure()), isRepeat: true }
}
