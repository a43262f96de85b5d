/**
 * Runs the user test standalone for any duration:
 * `tsx test/integration/simulated-users/main.ts SECONDS [POOL]`. Set SEED to repeat a run.
 */

import { runSeed } from '../../suites/faults/run-row.js'
import { pools } from './pools.js'
import { runAndReport } from './report.js'

const [, , seconds = '20', name] = process.argv
const selectedPools = pools.filter((pool) => name === undefined || pool.name === name)
if (!(await runAndReport(Number(seconds), runSeed(), selectedPools))) process.exitCode = 1
