/**
 * Runs one scenario, and prints its results as JSON. Each has a process of its own, so that no
 * other scenario can stall its clients.
 */

import {
  badReleases,
  deployBadReleases,
  deployGoodReleases,
  goodReleases,
  type Load,
} from './scenarios.js'

export interface Job {
  readonly name: string
  readonly load: Load
  /** How many releases to deploy. */
  readonly reloads: number
}

const { name, load, reloads } = JSON.parse(process.argv[2] as string) as Job
const [bad, good] = [badReleases[name], goodReleases[name]]
if (bad !== undefined) console.log(JSON.stringify(await deployBadReleases(bad, load, reloads)))
if (good !== undefined) console.log(JSON.stringify(await deployGoodReleases(good, load, reloads)))
process.exit()
