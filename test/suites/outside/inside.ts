/**
 * Runs one scenario and prints its result as JSON. This is pid 1 of its namespaces, so all other
 * processes die with it.
 */

import { execFileSync } from 'node:child_process'
import { scenarios } from './scenarios.js'

const [name, rate] = process.argv.slice(2)
const cleanups: (() => Promise<void>)[] = []

async function cleanUpAndExit(code: number): Promise<void> {
  for (const cleanup of cleanups.splice(0)) await cleanup().catch(console.error)
  process.exit(code)
}

// Pid 1 ignores signals for which it has no handler.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.once(signal, () => void cleanUpAndExit(1))
// EOF on stdin means that the process that started us has exited or was killed.
process.stdin.resume().once('end', () => void cleanUpAndExit(1))

// Use a private /run, so that whatever ip, mount and preforkd leave there vanishes with the
// namespace.
execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/run'])
execFileSync('ip', ['link', 'set', 'lo', 'up'])
try {
  const scenario = scenarios.find((one) => one.name === name)
  if (scenario === undefined) throw new Error(`there is no scenario ${name}`)
  const result = await scenario.run({
    rate: Number(rate),
    atEnd: (cleanup) => void cleanups.push(cleanup),
  })
  process.stdout.write(`${JSON.stringify(result)}\n`, () => void cleanUpAndExit(0))
} catch (error) {
  console.error(error)
  await cleanUpAndExit(1)
}
