/**
 * Runs the user test standalone for any duration: `tsx test/user/main.ts SECONDS [POOL]`. Set SEED
 * to repeat a run.
 */

import { seedOfRun } from '../faults/run-row.js'
import { pools } from './pools.js'
import { tell } from './tell.js'

const [, , seconds = '20', name] = process.argv
const some = pools.filter((pool) => name === undefined || pool.name === name)
if (!(await tell(Number(seconds), seedOfRun(), some))) process.exitCode = 1
