/** Parses the command line of the benchmarks, for main.ts. */

import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'

export const usage = `npm run compare -- BENCH [OPTIONS]
  connections  new TCP connections: some block their process; 32 in a closed loop
  http         the same over HTTP, kept and not; what wrk and ab get
  overload     goodput at up to 5 times the capacity; has its own options: overload --help
  peers        requests a second, beside gunicorn and kids in C
  behind-proxy an app as it is behind nginx, beside node:cluster, pm2 and Watt
  reloads      POST requests through nginx and HAProxy meanwhile
  messages     from 4 kids, and questions
  watched      preforkd while it is asked for its status and its events
  costs        memory, also of idle connections, and the time of a start

  --dist DIR         the built preforkd (default: ours)
  --only TEXT        what has it in its title
  --rounds N         (default 5)
  --seconds S        of each measurement (default 4)
  --warm-up S        of each server (default 10)
  --app next         of behind-proxy and reloads: pages of Next.js, not Express
  --preforkd 'FLAGS' further flags of preforkd
`

export interface BenchOptions {
  readonly bench: string
  readonly dist: string
  /** Runs only benchmarks whose title contains this text. Empty to run all. */
  readonly only: string
  readonly rounds: number
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly app: 'express' | 'next'
  readonly flags: readonly string[]
}

/** @throws Error that names the invalid option */
export function parseBenchOptions(args: readonly string[]): BenchOptions {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      dist: { type: 'string', default: join(import.meta.dirname, '../../dist') },
      only: { type: 'string', default: '' },
      rounds: { type: 'string', default: '5' },
      seconds: { type: 'string', default: '4' },
      'warm-up': { type: 'string', default: '10' },
      app: { type: 'string', default: 'express' },
      preforkd: { type: 'string', default: '' },
      help: { type: 'boolean', default: false },
    },
  })
  const { app, dist, only, preforkd } = values
  if (app !== 'express' && app !== 'next')
    throw new Error(`--app must be express or next, not ${app}`)
  const parseInteger = (name: 'rounds' | 'seconds' | 'warm-up', min: number) => {
    const number = Number(values[name])
    if (Number.isInteger(number) && number >= min) return number
    throw new Error(`--${name} must be a whole number of at least ${min}, not ${values[name]}`)
  }
  return {
    bench: values.help || positionals.length > 1 ? '' : (positionals[0] ?? ''),
    dist: resolve(dist),
    only,
    app,
    rounds: parseInteger('rounds', 1),
    seconds: parseInteger('seconds', 1),
    warmUpSeconds: parseInteger('warm-up', 0),
    flags: preforkd.split(/\s+/).filter(Boolean),
  }
}
