/** Builds older releases of preforkd from the git history, for tests that mix two releases. */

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
export const currentCheckout = fileURLToPath(new URL('../..', import.meta.url))

/** The released commits, oldest first. */
export const releases = ['ed51a5a', '7660b66', '22686495', 'd96444e4', '5ebef7ef'] as const

/** The paths that make up an installed and built package. page.html has moved between releases. */
const packagePaths = [
  'dist',
  'package.json',
  'prebuilds',
  'src/native',
  ...['admin', 'parent/admin', 'features/admin'].map((home) => `src/${home}/page.html`),
]

/** The `skip` reason in a shallow clone; otherwise false. */
export const skipWithoutHistory =
  spawnSync('git', ['cat-file', '-e', releases[0]], { cwd: currentCheckout }).status !== 0 &&
  'needs a clone with the whole history'

/**
 * Returns the directory of a release, built by its own build script. The first call takes half a
 * minute.
 */
export function buildRelease(commit: (typeof releases)[number]): string {
  const folder = join(currentCheckout, '.tap/released', commit)
  if (existsSync(folder)) return folder
  // Build in a temporary directory, because another run may be doing the same.
  mkdirSync(dirname(folder), { recursive: true })
  const staging = mkdtempSync(`${folder}.`)
  try {
    const input = execFileSync('git', ['archive', commit], {
      cwd: currentCheckout,
      maxBuffer: 2 ** 28,
    })
    execFileSync('tar', ['-x', '-C', staging], { input })
    symlinkSync(join(currentCheckout, 'node_modules'), join(staging, 'node_modules'))
    // The build of ed51a5a ends with tsc, which would fail on the types of a package that we no
    // longer have.
    const noCheckArgs = commit === 'ed51a5a' ? ['--', '--noCheck'] : []
    execFileSync('npm', ['run', 'build', ...noCheckArgs], {
      cwd: staging,
      stdio: 'pipe',
      encoding: 'utf8',
    })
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

/** The CLI path of a release or an installation. */
export function cliPathOf(folder: string): string {
  return join(folder, 'dist/cli/main.js')
}
