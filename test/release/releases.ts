/** Older releases of preforkd, built from the history of this repository, for tests in which two releases meet. */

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

/** The checkout that is tested. */
export const today = fileURLToPath(new URL('../..', import.meta.url))

/** The commits that users may have, the oldest first. */
export const releases = ['ed51a5a', '7660b66', '22686495'] as const

/** What a package consists of that someone has installed, and built there. The page has moved. */
const parts = [
  ...['dist', 'package.json', 'prebuilds', 'src/native'],
  ...['admin', 'parent/admin', 'features/admin'].map((home) => `src/${home}/page.html`),
]

/** For `skip`. */
export const noHistory =
  spawnSync('git', ['cat-file', '-e', releases[0]], { cwd: today }).status !== 0 &&
  'needs a clone with the whole history'

/** Returns the folder of a release, built by its own command. The first time that takes half a minute. */
export function release(commit: (typeof releases)[number]): string {
  const folder = join(today, '.tap/released', commit)
  if (existsSync(folder)) return folder
  // Another run may do this at the same time. Each has a folder of its own until the release is complete.
  mkdirSync(dirname(folder), { recursive: true })
  const beside = mkdtempSync(`${folder}.`)
  try {
    const input = execFileSync('git', ['archive', commit], { cwd: today, maxBuffer: 2 ** 28 })
    execFileSync('tar', ['-x', '-C', beside], { input })
    symlinkSync(join(today, 'node_modules'), join(beside, 'node_modules'))
    // The build of ed51a5a ends with tsc, which would miss the types of a package that we no longer have.
    const unchecked = commit === 'ed51a5a' ? ['--', '--noCheck'] : []
    execFileSync('npm', ['run', 'build', ...unchecked], {
      cwd: beside,
      stdio: 'pipe',
      encoding: 'utf8',
    })
    if (!existsSync(folder)) renameSync(beside, folder)
    return folder
  } finally {
    rmSync(beside, { recursive: true, force: true })
  }
}

/** Lays a release, or the checkout that is tested, into a new folder, as if it were installed there. */
export function install(from: string, folder: string): void {
  for (const part of parts) {
    if (existsSync(join(from, part))) {
      cpSync(join(from, part), join(folder, part), { recursive: true })
    }
  }
  symlinkSync(join(today, 'node_modules'), join(folder, 'node_modules'))
}

/** The command of a release, or of an installation. */
export function commandOf(folder: string): string {
  return join(folder, 'dist/cli/main.js')
}
