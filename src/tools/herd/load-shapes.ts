/** The load shapes (traffic patterns) of the lab, and what each one shows. */

interface LoadShape {
  readonly name: string
  /** A short description for tables and plots. */
  readonly description: string
}

// biome-ignore format: one shape per line
export const loadShapes = [
  { name: 'trickle', description: 'one connection at a time, 2 ms between them, all kids idle: the herd at its purest' },
  { name: 'open', description: 'Poisson arrivals at a fixed rate, latency from the intended time' },
  { name: 'saturate', description: 'clients in a closed loop: measures capacity only' },
  { name: 'burst', description: 'one simultaneous connection per kid, 1 ms of work each: time to the last reply' },
  { name: 'stall', description: 'Poisson arrivals, 1 % of them hold a kid for 50 ms: latency of the others' },
  { name: 'sweep', description: 'trickle with 1 to 64 kids' },
] as const satisfies readonly LoadShape[]

export type ShapeName = (typeof loadShapes)[number]['name']

export const shapeNames: readonly ShapeName[] = loadShapes.map(({ name }) => name)

/** The kid counts that the `sweep` shape runs with. */
export const sweepKidCounts: readonly number[] = [1, 2, 4, 8, 16, 32, 64]

/** The same for --quick. */
export const quickSweepKidCounts: readonly number[] = [1, 8, 64]

/** The maximum number of kids in a measurement. */
export const MAX_LAB_KIDS = 64
