/** Builds older releases of preforkd from the git history, for tests that mix two releases. */

import { execFileSync, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The checkout under test. */
export const currentCheckout = fileURLToPath(new URL('../../..', import.meta.url))

/** The released commits, oldest first. */
export const releases = [
  'cd861ca',
  'ed51a5a',
  '7660b66',
  '22686495',
  'd96444e4',
  '5ebef7ef',
  '9df8080e',
  '35bf462c',
  '45a407e8',
  '6969163e',
  '6bff1324',
  '40f2dc48',
  'bbf4bba0',
  '07d8503c',
] as const

type ReleasedCommit = (typeof releases)[number]

const versionByCommit: Readonly<Record<ReleasedCommit, string>> = {
  cd861ca: '0.1.0',
  ed51a5a: '0.1.0',
  '7660b66': '0.2.0',
  '22686495': '0.2.0',
  d96444e4: '0.2.0',
  '5ebef7ef': '0.2.0',
  '9df8080e': '0.3.0',
  '35bf462c': '0.4.0',
  '45a407e8': '0.5.0',
  '6969163e': '0.6.0',
  '6bff1324': '0.7.0',
  '40f2dc48': '0.8.0',
  bbf4bba0: '0.9.0',
  '07d8503c': '0.10.0',
}

/** A release's name in test titles: its version, and its commit too if others share the version. */
export function nameRelease(commit: ReleasedCommit): string {
  const version = versionByCommit[commit]
  const isShared = releases.some((other) => other !== commit && versionByCommit[other] === version)
  return isShared ? `${version} (${commit})` : version
}

/**
 * Of the releases for which a test repeats, the oldest and the newest, because each must be built.
 * `npm run suite -- release` sets ALL_RELEASES=1.
 */
export function sampleReleases<Commit>(commits: readonly Commit[]): readonly Commit[] {
  if (process.env.ALL_RELEASES === '1') return commits
  return commits.filter((_, index) => index === 0 || index === commits.length - 1)
}

/** It has no admin interface, no messages, and only the entry points for HTTP and SCGI. */
export const firstRelease = releases[0]

/** Stand-ins for two packages that only the first release loads. Tests read its log as JSON. */
const retiredPackages = {
  'node-gyp-build': `module.exports = (folder) => require(module.exports.path(folder))
    module.exports.path = (folder) => folder + '/build/Release/preforkd.node'`,
  'pino-pretty': '',
}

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

/** Writes a release's files into a directory: all, or those that git's `pathspecs` select. */
export function extractRelease(commit: string, folder: string, pathspecs: string[] = []): void {
  const input = execFileSync('git', ['archive', commit, '--', ...pathspecs], {
    cwd: currentCheckout,
    maxBuffer: 2 ** 28,
  })
  execFileSync('tar', ['-x', '-C', folder], { input })
}

/**
 * Returns the directory of a release, built by its own build script. The first call takes half a
 * minute.
 */
export function buildRelease(commit: ReleasedCommit): string {
  const folder = join(currentCheckout, '.tap/released', commit)
  if (existsSync(folder)) return folder
  // Build in a temporary directory, because another run may be doing the same.
  mkdirSync(dirname(folder), { recursive: true })
  const staging = mkdtempSync(`${folder}.`)
  try {
    extractRelease(commit, staging)
    symlinkSync(join(currentCheckout, 'node_modules'), join(staging, 'node_modules'))
    const runNpm = (...args: string[]) =>
      execFileSync('npm', args, { cwd: staging, stdio: 'pipe', encoding: 'utf8' })
    if (commit === firstRelease) {
      runNpm('exec', '--call', 'cd src/native && node-gyp configure')
      // In dist, so that `install` copies them.
      mkdirSync(join(staging, 'dist/node_modules'), { recursive: true })
      for (const [name, source] of Object.entries(retiredPackages)) {
        mkdirSync(join(staging, 'dist/node_modules', name))
        writeFileSync(join(staging, 'dist/node_modules', name, 'index.js'), source)
      }
    }
    // Checking takes most of tsc's time, and 0.1.0 needs the types of a package that is gone.
    const manifest = join(staging, 'package.json')
    writeFileSync(manifest, readFileSync(manifest, 'utf8').replaceAll('tsc -p', 'tsc --noCheck -p'))
    runNpm('run', 'build')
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
