/**
 * `npm run compare`: runs one benchmark, which compares preforkd with other servers or measures its
 * resource use.
 */

import { type Arguments, readArguments, usage } from './arguments.js'
import { behindProxy, reloads } from './behind-proxy.js'
import { connections } from './connections.js'
import { machine } from './contest.js'
import { costs } from './costs.js'
import { http } from './http.js'
import { messages } from './messages.js'
import { overload } from './overload/bench.js'
import { peers } from './peers.js'
import { watched } from './watched.js'

const benches: Readonly<Record<string, (given: Arguments) => Promise<void>>> = {
  ...{ connections, http, peers, 'behind-proxy': behindProxy, reloads },
  ...{ messages, watched, costs },
}

async function run(args: readonly string[]): Promise<void> {
  if (args[0] === 'overload') return overload(args.slice(1))
  const given = readArguments(args)
  const bench = benches[given.bench]
  if (bench === undefined) {
    process.stderr.write(usage)
    process.exit(2)
  }
  console.log(`${machine()}\n${given.dist}`)
  await bench(given)
}

try {
  await run(process.argv.slice(2))
} catch (error) {
  process.stderr.write(`compare: ${(error as Error).message}\n`)
  process.exitCode = 1
}
