/** The layers that a kid puts on top of its connection wrapper, and how to take each one out. */

import { type Traffic, traffics } from './traffic.js'

export interface Layer {
  readonly name: string
  /** Flags that turn it off. */
  readonly flags?: readonly string[]
  /** For a layer without a flag: replacements in a file of src. */
  readonly edit?: { readonly file: string; readonly replacements: readonly [string, string][] }
}

const returnAtOnce = (head: string, value = ''): [string, string] => [
  head,
  `${head} return ${value};`,
]

export const layers: readonly Layer[] = [
  {
    name: 'request tracking',
    edit: {
      file: 'features/serving/http/server/server-events.ts',
      replacements: [
        ['connection.handleRequest(request, args[1]', 'emitRequest(request, args[1]'],
        ['trackListenerPromises(server)', ''],
      ],
    },
  },
  {
    name: 'scoreboard',
    edit: { file: 'features/in-kids.ts', replacements: [['scoreboardFd !== undefined', 'false']] },
  },
  {
    name: 'overload control',
    edit: {
      file: 'kid/runtime/loop/overload.ts',
      replacements: [
        returnAtOnce('undefined, count: number): number {', 'count'),
        returnAtOnce('isGone: boolean): boolean {', 'isGone'),
        returnAtOnce('work: Work, now: number): void {'),
        returnAtOnce('onRequest(connection: Connection, work: Work): void {'),
        returnAtOnce('onStart(work: Work): void {'),
        returnAtOnce('onEnd(finishedWork?: Work): void {'),
      ],
    },
  },
  { name: 'sticky sessions', flags: ['--sticky', 'off'] },
  { name: 'pending work', flags: ['--wait-for-work', 'off'] },
  { name: 'leak guard', flags: ['--leak-guard', 'off'] },
]

const socketFile = 'features/serving/sockets/connection-socket.ts'

/** What a kid does to Node.js only for speed, and the traffic that each was written for. */
export const speedPatches: readonly (Layer & { readonly traffic: Traffic })[] = [
  {
    name: 'joined writes',
    traffic: traffics.fastify,
    edit: { file: socketFile, replacements: [['override _writev(', 'unused(']] },
  },
  {
    name: 'short ECONNRESET stack',
    traffic: { ...traffics.fastify, title: 'Fastify, resets', endsWithReset: true },
    edit: { file: socketFile, replacements: [['error.stack = String(error)', '{}']] },
  },
  {
    name: 'joined Buffer',
    traffic: traffics.express,
    edit: { file: socketFile, replacements: [['count !== 2', 'true']] },
  },
  {
    name: 'shape of ticks',
    traffic: traffics.fastify,
    edit: { file: 'kid/lifecycle/startup.ts', replacements: [['stabilizeTickShapes()', '']] },
  },
]

/** @throws Error unless each text to replace occurs exactly once */
export function applyEdit(source: string, { file, replacements }: NonNullable<Layer['edit']>) {
  return replacements.reduce((text, [before, after]) => {
    if (text.split(before).length !== 2) throw new Error(`src/${file} must contain once: ${before}`)
    return text.replace(before, after)
  }, source)
}
