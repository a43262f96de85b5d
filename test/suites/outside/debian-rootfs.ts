/** Builds a minimal Debian root file system, once, in a folder outside the project. */

import { execFileSync } from 'node:child_process'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Its systemd supports Type=notify-reload. */
const debianRelease = 'trixie'
const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg'
/** Their dependencies are included too. base-files provides the symlinks in the root directory. */
const basePackages = ['sed', 'base-files', 'base-passwd', 'bash', 'coreutils', 'dash', 'libstdc++6']

/**
 * Returns the path of the root file system `name`, which has `packages` besides the base.
 * @throws Error if the packages cannot be downloaded
 */
export function debianRootfs(name: string, packages: readonly string[]): string {
  const folder = join(tmpdir(), `preforkd-${name}`)
  const rootfsPath = join(folder, 'tree')
  if (existsSync(rootfsPath)) return rootfsPath
  const [staging, archives] = [join(folder, 'part'), join(folder, 'cache/archives')]
  for (const path of [staging, join(folder, 'state/lists/partial'), join(archives, 'partial')])
    mkdirSync(path, { recursive: true })
  const formatArgs = ['--format', '$(LABEL) $(REPO_URI)', 'Created-By: Packages']
  const indexTargets = execFileSync('apt-get', ['indextargets', ...formatArgs], {
    encoding: 'utf8',
  })
  const mirror = /^Debian (\S+)$/m.exec(indexTargets)?.[1]
  if (mirror === undefined) throw new Error('apt knows no mirror of Debian')
  const [status, list] = [join(folder, 'status'), join(folder, 'sources.list')]
  writeFileSync(status, '')
  writeFileSync(list, `deb [signed-by=${keyring}] ${mirror} ${debianRelease} main\n`)
  // Give apt its own state and only download, so that nothing is installed on this machine.
  const settings = {
    'Dir::State': join(folder, 'state'),
    'Dir::State::status': status,
    'Dir::Cache': join(folder, 'cache'),
    'Dir::Etc::sourcelist': list,
    'Dir::Etc::sourceparts': '/dev/null',
    'APT::Install-Recommends': 'false',
  }
  const aptOptions = Object.entries(settings).flatMap(([name, value]) => ['-o', `${name}=${value}`])
  const runApt = (...words: string[]) =>
    execFileSync('apt-get', ['-qq', ...aptOptions, ...words], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
  console.error(`fetching a small Debian for ${folder}`)
  runApt('update')
  runApt('install', '--download-only', '--yes', ...basePackages, ...packages)
  for (const file of readdirSync(archives)
    .filter((name) => name.endsWith('.deb'))
    .sort())
    execFileSync('dpkg-deb', ['--extract', join(archives, file), staging])
  for (const name of ['passwd', 'group'])
    copyFileSync(
      join(staging, `usr/share/base-passwd/${name}.master`),
      join(staging, `etc/${name}`),
    )
  // Without a machine id, systemd would treat this as a first boot and enable all units.
  writeFileSync(join(staging, 'etc/machine-id'), `${'1'.repeat(32)}\n`)
  renameSync(staging, rootfsPath)
  return rootfsPath
}

/** The root file system that boots with systemd. */
export function systemdRootfs(): string {
  return debianRootfs('systemd', ['dbus', 'mount', 'systemd', 'systemd-sysv'])
}
