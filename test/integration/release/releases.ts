/** Builds the last release from the git history, for tests that mix it with this checkout. */

import { execFileSync, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The checkout under test. */
export const currentCheckout = fileURLToPath(new URL('../../..', import.meta.url))

/** The only release with which this checkout must work together. */
export const lastRelease = { version: '0.12.0', commit: '96960c8fda83ac0760d4ff075b77b460b198a9bc' }

/** The paths that make up an installed and built package. */
const packagePaths = ['dist', 'package.json', 'prebuilds', 'src/native']

/**
 * Returns the directory of the last release, built by its own scripts. The first call compiles it.
 * @throws without its commit, because a skip would let CI pass without testing any upgrade
 */
export function buildLastRelease(): string {
  const { version, commit } = lastRelease
  const folder = join(currentCheckout, '.tap/released', commit)
  if (existsSync(folder)) return folder
  const archive = spawnSync('git', ['archive', commit], {
    cwd: currentCheckout,
    maxBuffer: 2 ** 28,
  })
  if (archive.status !== 0) {
    throw new Error(
      `this test needs a clone with the commit of ${version}, ${commit}: ${archive.error ?? archive.stderr}`,
    )
  }
  // Build in a temporary directory, because another run may be doing the same.
  mkdirSync(dirname(folder), { recursive: true })
  const staging = mkdtempSync(`${folder}.`)
  try {
    const options = { cwd: staging, stdio: 'pipe' } as const
    execFileSync('tar', ['-x'], { ...options, input: archive.stdout })
    symlinkSync(join(currentCheckout, 'node_modules'), join(staging, 'node_modules'))
    // `npm run build` would also compile the type declarations, which no test reads.
    execFileSync('npm', ['run', 'build:addons'], options)
    execFileSync(process.execPath, ['src/scripts/build.mjs'], options)
    if (!existsSync(folder)) renameSync(staging, folder)
    return folder
  } finally {
    rmSync(staging, { recursive: true, force: true })
  }
}

/**
 * Copies a release, or the checkout under test, into a new directory as if it were installed there.
 */
export function install(from: string, folder: string): void {
  for (const part of packagePaths) {
    if (existsSync(join(from, part))) {
      cpSync(join(from, part), join(folder, part), { recursive: true })
    }
  }
  symlinkSync(join(currentCheckout, 'node_modules'), join(folder, 'node_modules'))
}

/** The path of a file that a release has stored. */
export function samplePath(name: string): string {
  return join(currentCheckout, 'test/integration/release/samples', name)
}

/** The CLI path of a release or an installation. */
export function cliPathOf(folder: string): string {
  return join(folder, 'dist/cli/main.js')
}
