/** `preforkd herd test`: finds out whether a running server has a thundering herd. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { exitCodes, UsageError } from '../../../common/errors.js'
import { checkReportDirectory } from '../show/own-files.js'
import { writePage } from '../show/write-report.js'
import { type HerdTestFlags, strictExitCodes } from './flags.js'
import { findListener } from './listener.js'
import { ServerObserver } from './observe.js'
import { buildTestPlots } from './plots.js'
import { requireServerProcesses } from './processes.js'
import { formatResult, renderResult } from './report.js'
import { buildResult } from './result.js'
import { parseTarget } from './target.js'

/**
 * Runs the test and resolves to the exit code.
 * @throws UsageError or SystemError
 */
export async function runHerdTest(flags: HerdTestFlags): Promise<number> {
  const { address, send, out, json, strict } = flags
  if (process.platform !== 'linux') {
    throw new UsageError(
      `herd test requires the /proc of Linux, which ${process.platform} does not have`,
    )
  }
  const target = parseTarget(address, send)
  if (out !== undefined && existsSync(join(out, 'results.jsonl'))) {
    throw new UsageError(`--out ${out} contains a run of the lab: choose another directory`)
  }
  if (out !== undefined) checkReportDirectory(out)
  const listener = await findListener(target)
  const processes = requireServerProcesses(listener.inodes, target.label)
  if (process.stderr.isTTY) process.stderr.write(`Testing ${target.label} for up to 15 s\n\n`)
  const observations = await new ServerObserver(target, listener, processes).run()
  const result = buildResult(target.label, observations)
  process.stdout.write(`${json ? JSON.stringify(result) : formatResult(result)}\n`)
  if (out !== undefined) {
    const plots = buildTestPlots(result, observations)
    const path = writePage(out, renderResult(result, plots), plots)
    process.stderr.write(`preforkd herd: report written to ${path}\n`)
  }
  if (!strict) return exitCodes.stopped
  if (result.isHerd === null) return strictExitCodes.noVerdict
  return result.isHerd ? strictExitCodes.herd : strictExitCodes.noHerd
}
