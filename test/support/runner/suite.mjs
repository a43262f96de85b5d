/** `npm run suite -- NAME [ARGUMENTS]`: builds, and runs a suite that `npm test` leaves out. */

import { spawnSync } from 'node:child_process'

/** `isSelfContained`: the suite builds a copy of the project, or the package, itself. */
// biome-ignore format: one row a line
const suites = {
  release: { file: 'test/support/runner/release.mjs', about: 'the suites that a release must pass, with a table of results', isSelfContained: true },
  nodes: { file: 'test/support/runner/nodes.mjs', about: 'all tests on Node.js 20, 22, 24 and 26' },
  without: { file: 'test/support/runner/without.mjs', about: 'the base server without any feature', isSelfContained: true },
  faults: { file: 'test/suites/faults/main.ts', about: 'faults injected into real servers' },
  explore: { file: 'test/suites/explore/main.ts', about: 'events in every order' },
  mutants: { file: 'test/suites/mutants/main.mjs', about: 'mutation tests on a copy of the source', isSelfContained: true },
  coverage: { file: 'test/support/runner/coverage.mjs', about: 'the lines of src that the tests run' },
  conformance: { file: 'test/suites/conformance/main.ts', about: 'HTTP behavior and whole transfers, compared with plain Node.js' },
  outside: { file: 'test/suites/outside/main.ts', about: 'real proxies, systemd, Kubernetes, gVisor and qemu' },
  sessions: { file: 'test/suites/sessions/main.ts', about: 'sticky sessions with real clients' },
  reloads: { file: 'test/suites/reloads/main.ts', about: 'the check of a reload, on good and bad releases' },
  overlaps: { file: 'test/suites/overlaps/main.ts', about: 'sequences of changes and kills, in which two copies must never run at once' },
  operators: { file: 'test/suites/operators/main.ts', about: 'sequences of deploys and commands, against a model of the manual' },
  drain: { file: 'test/suites/drain/main.ts', about: 'the drain contract, with the measured waits' },
  distant: { file: 'test/suites/distant/main.ts', about: 'reloads under clients that are 50 ms away' },
  heaps: { file: 'test/suites/heaps/main.ts', about: 'the leak guard beside plain Node.js, on healthy heaps and leaks' },
  programs: { file: 'test/suites/programs/main.ts', about: 'real apps under load' },
  recipes: { file: 'test/suites/recipes/main.ts', about: 'the manual and the library with real test runners, loggers and tracers' },
  cures: { file: 'test/suites/cures/main.ts', about: 'herd test on real servers, before and after each cure' },
  ladder: { file: 'test/bench/ladder.ts', about: 'the instructions that each layer of a kid costs' },
  sanitize: { file: 'test/support/runner/sanitize.mjs', about: 'the native code with sanitizers', isSelfContained: true },
  posix: { file: 'test/support/runner/posix.mjs', about: 'POSIX features only, also as macOS and without /proc', isSelfContained: true },
  installs: { file: 'test/integration/package/installs.mjs', about: 'installing the package', isSelfContained: true },
}

/** Runs a command, and exits with its code if it fails. */
function run(command, ...args) {
  const { status, error } = spawnSync(command, args, { stdio: 'inherit' })
  if (error !== undefined) console.error(`${command} did not start: ${error.message}`)
  if (status !== 0) process.exit(status ?? 1)
}

const [name, ...args] = process.argv.slice(2)
if (!Object.hasOwn(suites, name)) {
  const isHelp = name === undefined || name === '--help'
  console.log(`${isHelp ? '' : `there is no suite ${name}\n`}npm run suite -- NAME [ARGUMENTS]`)
  for (const [each, { about }] of Object.entries(suites))
    console.log(`  ${each.padEnd(12)} ${about}`)
  process.exit(isHelp ? 0 : 2)
}

const { file, isSelfContained } = suites[name]
if (!isSelfContained) {
  run('npm', 'run', '--silent', 'build')
  await import('./modules.mjs')
}
run(file.endsWith('.ts') ? 'tsx' : process.execPath, file, ...args)
