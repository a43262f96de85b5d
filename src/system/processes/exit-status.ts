/** Decodes the result of waitid. */

import { constants } from 'node:os'
import type { Binding } from '../binding.js'

/** How a process has ended. Both are null for a signal that has no name. */
export interface ExitStatus {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** The si_code values CLD_EXITED, CLD_KILLED and CLD_DUMPED. */
const CLD_EXITED = 1
const CLD_KILLED = 2
const CLD_DUMPED = 3

/** Signal names by number. For aliases, Node.js uses the first name. */
const signalNames = new Map(
  Object.entries(constants.signals)
    .reverse()
    .map(([name, number]) => [number, name as NodeJS.Signals]),
)

/** Undefined unless the result is an exit. waitid also reports the stops of a traced process. */
export function decodeExitStatus(result: ReturnType<Binding['waitFor']>): ExitStatus | undefined {
  if (typeof result === 'number') return undefined
  const [, code, status] = result
  if (code === CLD_EXITED) return { code: status, signal: null }
  if (code !== CLD_KILLED && code !== CLD_DUMPED) return undefined
  return { code: null, signal: signalNames.get(status) ?? null }
}
