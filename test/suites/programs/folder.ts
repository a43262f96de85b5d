/**
 * Manages the folder outside the project in which the test programs run. Their packages are
 * reinstalled only when the manifest changes.
 */

import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const siblingPath = (path: string) => fileURLToPath(new URL(path, import.meta.url))

/** Copies the programs to the folder, installs their packages, and returns its path. */
export function prepareFolder(): string {
  const folder = installManifest(
    'preforkd-programs',
    readFileSync(siblingPath('./packages.json'), 'utf8'),
  )
  for (const name of ['tried', 'site']) {
    cpSync(siblingPath(`./${name}`), join(folder, name), { recursive: true })
  }
  cpSync(
    siblingPath('../../support/fixtures/listening/localhost.pem'),
    join(folder, 'localhost.pem'),
  )
  return folder
}

/**
 * Installs the packages of a manifest in a temporary folder, unless already done. Packages that
 * fail to install are skipped.
 */
export function installManifest(name: string, manifest: string): string {
  const folder = join(tmpdir(), name)
  const markerFile = join(folder, 'installed.json')
  if (existsSync(markerFile) && readFileSync(markerFile, 'utf8') === manifest) return folder
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), manifest)
  console.log(`installing the packages in ${folder}`)
  const args = ['install', '--loglevel=error', '--no-audit', '--no-fund', '--ignore-scripts']
  execFileSync('npm', args, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] })
  writeFileSync(markerFile, manifest)
  return folder
}

/** Builds the Next.js app once, and returns the path of its standalone server. */
export function buildNext(folder: string): string {
  const program = join(folder, 'next-app/.next/standalone/next-app/server.js')
  if (existsSync(program)) return program
  cpSync(siblingPath('./next-app'), join(folder, 'next-app'), { recursive: true })
  const args = ['node_modules/next/dist/bin/next', 'build', 'next-app']
  const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1' }
  execFileSync(process.execPath, args, { cwd: folder, env, stdio: ['ignore', 'ignore', 'inherit'] })
  return program
}

/** Builds the Angular app. It has its own packages, because its compiler pins their versions. */
export function buildAngular(): void {
  const manifest = readFileSync(siblingPath('./angular-app/packages.json'), 'utf8')
  const cwd = installManifest('preforkd-programs/angular-app', manifest)
  cpSync(siblingPath('./angular-app'), cwd, { recursive: true })
  const args = ['node_modules/@angular/cli/bin/ng.js', 'build']
  const env = { ...process.env, NG_CLI_ANALYTICS: 'false' }
  execFileSync(process.execPath, args, { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
}

/** The installed version of a package; undefined if it could not be installed. */
export function installedVersion(folder: string, name: string): string | undefined {
  const file = join(folder, 'node_modules', name, 'package.json')
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).version : undefined
}
