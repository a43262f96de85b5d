/**
 * `npm run suite -- coverage`: runs all tests, or the named files, and prints which lines of src ran
 * in any process. tap's own coverage would miss the kids, which run bundles.
 */

import { spawnSync } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'

const run = (command, ...args) => spawnSync(command, args, { stdio: 'inherit' }).status ?? 1

const named = process.argv.slice(2)
const tests = ['node', 'test/runner/all.mjs', ...(named.length > 0 ? named : ['--all'])].join(' ')
/** Scripts are selected by their own path, and then their sources by the source map. */
const filter = { '**/node_modules/**': false, '**/{dist,.tap/compiled,src/**}/*': true }
const reporterArgs = [
  ...['--reports', 'console-details,console-summary'],
  ...['--filter', JSON.stringify(filter)],
  ...['--outputDir', '.tap/coverage'],
]

process.exitCode =
  run(process.execPath, 'src/scripts/build.mjs', '--coverage') ||
  run('npx', '--yes', 'monocart-coverage-reports@2', ...reporterArgs, tests)

// Restore the ordinary build, so that no source map is packed.
for (const file of readdirSync('dist', { recursive: true, encoding: 'utf8' })) {
  if (file.endsWith('.map')) rmSync(`dist/${file}`)
}
if (run(process.execPath, 'src/scripts/build.mjs') !== 0) process.exitCode = 1
