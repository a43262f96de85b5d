/** Runs the build steps that the selected tests need, unless their results are up to date. */

import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const manifests = /^(package|package-lock|tsconfig|tsconfig\.build)\.json$/
const sources = /^src\/(?!native\/)/

/** `files` matches a step's inputs and its outputs, which another build may have overwritten. */
const steps = {
  addons: {
    command: ['npm', 'run', '--silent', 'build:addons'],
    files: [/^src\/.*\.(c|h|gyp)$/, /^src\/native\/build\/Release\/[^/]+$/],
  },
  bundles: {
    command: [process.execPath, 'src/scripts/build.mjs'],
    files: [manifests, sources, /^dist\/.*\.(c?js|html)$/],
  },
  types: {
    command: ['npm', 'run', '--silent', 'build:types'],
    files: [manifests, sources, /^dist\/.*\.d\.ts$/],
  },
}

/** The tests that read the .d.ts files, which take longer to build than everything else. */
const testsOfTypes =
  /^test\/integration\/(docs\/api|package\/(package|types|option-types))\.long\.test\.ts$/

/**
 * Tests import from src. Compiled, they can reach built files only by importing the package, by
 * naming a path, by loading the addon, or in another process or thread.
 */
const usesBuiltFiles =
  /(from |import ?\(?)"preforkd|\bdist\b|\.tap\/src|\.node\b|child_process|worker_threads/

/**
 * @param {readonly string[]} files the selected test files
 * @param {readonly string[]} compiledTests the code of their bundles
 * @returns {(keyof typeof steps)[]}
 */
export function findNeededSteps(files, compiledTests) {
  if (files.some((file) => testsOfTypes.test(file))) return ['addons', 'bundles', 'types']
  return compiledTests.some((code) => usesBuiltFiles.test(code)) ? ['addons', 'bundles'] : []
}

/** Runs the named steps, and exits if one fails. */
export function rebuild(names) {
  for (const name of names) if (!runIfStale('.', name, steps[name])) process.exit(1)
}

/**
 * Runs a step in `root`, unless its files are as its last run left them. Returns false if it fails.
 * @param {{ command: string[], files: RegExp[] }} step
 */
export function runIfStale(root, name, { command, files }) {
  const stampFile = join(root, '.tap/built', name)
  const before = listVersions(root, files)
  if (existsSync(stampFile) && readFileSync(stampFile, 'utf8') === hashOf(before)) return true
  // tap adds NODE_OPTIONS to every spawn, and would then measure the coverage of the build.
  const args = ['-u', 'NODE_OPTIONS', ...command]
  if (spawnSync('env', args, { cwd: root, stdio: ['ignore', 2, 2] }).status !== 0) return false
  // A source that was saved during the build may not be in it, so its earlier version counts.
  const isOutput = (version) => /^(dist|src\/native\/build)\//.test(version)
  const inputs = before.filter((version) => !isOutput(version))
  const outputs = listVersions(root, files).filter(isOutput)
  mkdirSync(dirname(stampFile), { recursive: true })
  writeFileSync(stampFile, hashOf([...inputs, ...outputs]))
  return true
}

/** The path, size and modification time of each matching file. */
function listVersions(root, patterns) {
  const list = (folder) =>
    existsSync(join(root, folder))
      ? readdirSync(join(root, folder), { recursive: true }).map((file) => `${folder}/${file}`)
      : []
  return [...readdirSync(root), ...list('src'), ...list('dist')]
    .filter((file) => patterns.some((pattern) => pattern.test(file)))
    .flatMap((file) => {
      const stats = statSync(join(root, file), { throwIfNoEntry: false })
      return stats?.isFile() ? `${file} ${stats.size} ${stats.mtimeMs}` : []
    })
}

function hashOf(versions) {
  return createHash('sha256').update(versions.toSorted().join('\n')).digest('hex')
}
