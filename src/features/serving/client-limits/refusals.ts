/** The line in which a kid reports refused connections to the parent. Pure. */

import { isIP } from 'node:net'

/** A refusal is named after the option that has caused it. */
export const refusalReasons = ['allowFrom', 'maxPerClient'] as const
export type RefusalReason = (typeof refusalReasons)[number]

export interface Refusals {
  readonly reason: RefusalReason
  readonly count: number
  /** The address of the last one, or `unix`. */
  readonly client: string
}

export function formatRefusals({ reason, count, client }: Refusals): string {
  return `${reason} ${count} ${client}\n`
}

/** Parses a line without its newline. Undefined if it is malformed, as a kid may write anything. */
export function parseRefusals(line: string): Refusals | undefined {
  const [, name, count, client = ''] = /^(\w+) ([1-9]\d{0,8}) (\S{1,64})$/.exec(line) ?? []
  const reason = refusalReasons.find((each) => each === name)
  if (reason === undefined || (client !== 'unix' && isIP(client) === 0)) return undefined
  return { reason, count: Number(count), client }
}
