/**
 * `npm run compare`: runs one benchmark, which compares preforkd with other servers or measures its
 * resource use.
 */

import { type BenchOptions, parseBenchOptions, usage } from './arguments.js'
import { benchBehindProxy, benchReloads } from './behind-proxy.js'
import { describeMachine } from './comparison.js'
import { benchConnections } from './connections.js'
import { benchCosts } from './costs.js'
import { benchHttp } from './http.js'
import { benchMessages } from './messages.js'
import { benchMonitoring } from './monitoring.js'
import { benchOverload } from './overload/bench.js'
import { benchPeers } from './peers.js'

const benches: Readonly<Record<string, (options: BenchOptions) => Promise<void>>> = {
  connections: benchConnections,
  http: benchHttp,
  peers: benchPeers,
  'behind-proxy': benchBehindProxy,
  reloads: benchReloads,
  messages: benchMessages,
  watched: benchMonitoring,
  costs: benchCosts,
}

async function run(args: readonly string[]): Promise<void> {
  if (args[0] === 'overload') return benchOverload(args.slice(1))
  const options = parseBenchOptions(args)
  const bench = benches[options.bench]
  if (bench === undefined) {
    process.stderr.write(usage)
    process.exit(2)
  }
  console.log(`${describeMachine()}\n${options.dist}`)
  await bench(options)
}

try {
  await run(process.argv.slice(2))
} catch (error) {
  process.stderr.write(`compare: ${(error as Error).message}\n`)
  process.exitCode = 1
}
