/**
 * `npm run suite -- nodes`: runs all tests under each supported Node.js version, and prints a table
 * of the results.
 */

import { spawnSync } from 'node:child_process'
import { mkdirSync, openSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

const versions = process.env.NODES?.split(',') ?? ['20', '22', '24', '26']
const resultsDir = '.tap/nodes'

/**
 * Installs a version from the npm package `node`, outside the project, and returns the path of its
 * binary.
 */
function install(version) {
  const folder = join(tmpdir(), 'preforkd-nodes', version)
  mkdirSync(folder, { recursive: true })
  const args = ['install', '--loglevel=error', '--no-audit', '--prefix', folder, `node@${version}`]
  const { status } = spawnSync('npm', args, { stdio: ['ignore', 'ignore', 'inherit'] })
  if (status !== 0) throw new Error(`node@${version} could not be installed in ${folder}`)
  return join(folder, 'node_modules/node/bin/node')
}

/** Runs all tests, the named files, or with `--quick` those of `npm test`, under one version. */
function run(version) {
  const node = install(version)
  const file = join(resultsDir, `${version}.tap`)
  const out = openSync(file, 'w')
  const startedAt = performance.now()
  const named = process.argv.slice(2)
  const files = named.length > 0 ? named.filter((each) => each !== '--quick') : ['--all']
  const { status } = spawnSync(node, ['test/support/runner/all.mjs', ...files], {
    stdio: ['ignore', out, 'inherit'],
    env: { ...process.env, TAP: '1', PATH: `${dirname(node)}:${process.env.PATH}` },
  })
  const tapOutput = readFileSync(file, 'utf8')
  const count = (counter) =>
    Number(tapOutput.match(new RegExp(`^# \\{.*\\b${counter}: (\\d+)`, 'm'))?.[1] ?? 0)
  const failed = [...tapOutput.matchAll(/^not ok \d+ - (\S+)/gm)].map(([, name]) => name)
  if (status !== 0) process.exitCode = 1
  return {
    'Node.js': spawnSync(node, ['--version'], { encoding: 'utf8' }).stdout.trim(),
    passed: count('pass'),
    failed: count('fail'),
    skipped: count('skip'),
    seconds: Math.round((performance.now() - startedAt) / 1000),
    'failed files': failed.join(' ') || (status === 0 ? 'none' : `exit code ${status}`),
  }
}

mkdirSync(resultsDir, { recursive: true })
console.table(versions.map(run))
console.log(`What each said is in ${resultsDir}.`)
