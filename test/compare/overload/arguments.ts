/** The flags of `npm run compare -- overload`. */

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'

export const serverNames = {
  preforkd: 'preforkd',
  baseline: 'preforkd, baseline',
  'cluster-rr': 'node:cluster, round-robin',
  'cluster-none': 'node:cluster, SCHED_NONE',
  pm2: 'pm2',
  watt: 'Watt',
  fastify: 'Fastify, under-pressure',
} as const
export const pageNames = { synthetic: 'synthetic page', next: 'Next.js' } as const
export const routeNames = {
  direct: 'direct',
  nginx: 'behind nginx',
  'nginx-unix': 'behind nginx, Unix socket',
} as const

export type Server = keyof typeof serverNames
export type Page = keyof typeof pageNames
export type Route = keyof typeof routeNames

/** Goodput is measured from this second of the spike onward. */
export const settleSeconds = 5

export const usage = `npm run compare -- overload [OPTIONS]
  --servers LIST   ${Object.keys(serverNames)} (default: all)
  --pages LIST     ${Object.keys(pageNames)} (default: both)
  --routes LIST    ${Object.keys(routeNames)} (default: direct,nginx)
  --loads LIST     multiples of the capacity (default: 0.5,1,2,5)
  --seconds S      of a spike; the first ${settleSeconds} do not count (default 10)
  --recovery S     of half load after a spike (default 3)
  --dist DIR       the built preforkd (default: ours)
  --baseline DIR   another built checkout: the server "baseline", and the source of the capacity
  --preforkd 'FLAGS' further flags of preforkd, not of the baseline
  --results FILE   keeps capacities and results there, and shows them with those of earlier runs
  --draw           measures nothing: shows what --results has, of the lists that are given
  --svg FILE       the plot (default: .results/overload.svg)

Watt needs Node.js 22. All servers use the Node.js that runs this command.
`

export type OverloadArguments = NonNullable<ReturnType<typeof readArguments>>

/**
 * Returns undefined for --help.
 * @throws Error that names the invalid option
 */
export function readArguments(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      servers: { type: 'string' },
      pages: { type: 'string' },
      routes: { type: 'string' },
      loads: { type: 'string' },
      seconds: { type: 'string', default: '10' },
      recovery: { type: 'string', default: '3' },
      dist: { type: 'string', default: join(import.meta.dirname, '../../../dist') },
      baseline: { type: 'string' },
      preforkd: { type: 'string', default: '' },
      results: { type: 'string' },
      draw: { type: 'boolean', default: false },
      svg: { type: 'string', default: '.results/overload.svg' },
      help: { type: 'boolean', default: false },
    },
  })
  const { baseline, draw, results } = values
  if (values.help) return undefined
  if (draw && results === undefined) throw new Error('--draw needs --results')

  const parseList = <Key extends string>(
    flag: 'servers' | 'pages' | 'routes',
    names: Record<Key, string>,
  ) => {
    const requestedKeys = values[flag]?.split(',')
    const unknownKey = requestedKeys?.find((key) => !Object.hasOwn(names, key))
    if (unknownKey === undefined) return requestedKeys as Key[] | undefined
    throw new Error(
      `--${flag} must be a list of ${Object.keys(names).join(', ')}, not ${unknownKey}`,
    )
  }
  const parseSeconds = (flag: 'seconds' | 'recovery', min: number) => {
    const number = Number(values[flag])
    if (Number.isInteger(number) && number >= min) return number
    throw new Error(`--${flag} must be a whole number of at least ${min}, not ${values[flag]}`)
  }
  const loads = values.loads?.split(',').map(Number)
  if (loads?.some((load) => !(load > 0 && load <= 20))) {
    throw new Error(`--loads must be a list of numbers above 0 and up to 20, not ${values.loads}`)
  }
  const servers = parseList('servers', serverNames)
  if (servers?.includes('baseline') && baseline === undefined && !draw) {
    throw new Error('the server "baseline" needs --baseline')
  }
  return {
    /** Each list is undefined if its flag was not given. */
    lists: {
      servers,
      pages: parseList('pages', pageNames),
      routes: parseList('routes', routeNames),
      loads: loads?.sort((a, b) => a - b),
    },
    seconds: parseSeconds('seconds', settleSeconds + 1),
    recoverySeconds: parseSeconds('recovery', 2),
    dist: findDist(values.dist),
    baseline: baseline === undefined ? undefined : findDist(baseline),
    flags: values.preforkd.split(/\s+/).filter(Boolean),
    results,
    draw,
    svg: values.svg,
  }
}

/** Accepts either a checkout or its `dist` folder. */
function findDist(folder: string): string {
  const distFolder = [resolve(folder, 'dist'), resolve(folder)].find((dist) =>
    existsSync(join(dist, 'cli/main.js')),
  )
  if (distFolder === undefined) throw new Error(`there is no built preforkd in ${folder}`)
  return distFolder
}
