/** Builds the manual's Dockerfile with buildah, which needs no daemon and no image registry. */

import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { root } from '../../docs-generator/pages.js'
import { findProgram } from '../../support/harness/peers.js'
import { debianRootfs } from './debian-rootfs.js'

export interface ImageSource {
  readonly name: string
  readonly files: Readonly<Record<string, string>>
  /** The folder of the build stage that the last stage copies. */
  readonly output: string
}

/** An unpacked image, and what a runtime reads from its configuration. */
export interface Image {
  readonly rootfs: string
  readonly User: string
  readonly WorkingDir: string
  readonly Env: readonly string[]
  readonly Entrypoint: readonly string[]
  readonly Cmd: readonly string[]
  readonly Healthcheck: { readonly Test: readonly string[] }
}

/** It holds only the last build, because the vfs driver keeps a full copy of every layer. */
const folder = join(tmpdir(), 'preforkd-image-build')
const imageFile = join(folder, 'image.json')

function run(program: string, args: readonly string[], cwd = folder): string {
  return execFileSync(program, args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim()
}

function buildah(...args: string[]): string {
  const storage = [`--root=${folder}/storage`, `--runroot=${folder}/run`, '--storage-driver=vfs']
  return run('buildah', [...storage, ...args])
}

/** Stands in for an official image of Node.js, with this machine's Node.js and npm. */
function createBaseImage(tag: string, rootfs: string): void {
  const container = buildah('from', 'scratch')
  const tree = buildah('mount', container)
  const npm = join(realpathSync(findProgram('npm') as string), '../..')
  const script = `
    cp -a "$1/." .
    mkdir -p usr/local/bin usr/local/include usr/local/lib/node_modules
    cp "$2" usr/local/bin/node
    cp -a "$(dirname "$2")/../include/node" usr/local/include
    cp -a "$3" usr/local/lib/node_modules/npm
    ln -s ../lib/node_modules/npm/bin/npm-cli.js usr/local/bin/npm
    # The packages were only unpacked, so update-alternatives has not run.
    [ ! -e usr/bin/gcc ] || ln -s gcc usr/bin/cc`
  run('sh', ['-ec', script, 'sh', rootfs, process.execPath, npm], tree)
  const variables = [
    'PATH=/usr/local/bin:/usr/bin',
    'NEXT_TELEMETRY_DISABLED=1',
    'npm_config_audit=false',
    'npm_config_update_notifier=false',
    // Otherwise node-gyp downloads the headers.
    'npm_config_nodedir=/usr/local',
    `npm_config_registry=${run('npm', ['config', 'get', 'registry'])}`,
    'npm_config_cafile=/etc/ssl/certs/ca-certificates.crt',
  ]
  buildah('config', ...variables.map((variable) => `--env=${variable}`), container)
  buildah('commit', '--rm', '--format=docker', container, tag)
}

/** Builds an image of the app with the last commit of preforkd. Needs the npm registry. */
export function buildImage({ name, files, output }: ImageSource): void {
  rmSync(folder, { recursive: true, force: true })
  const context = join(folder, 'context')
  const dockerfile = readFileSync(join(root, 'examples/kubernetes/Dockerfile'), 'utf8').replace(
    '--from=app /srv/app',
    `--from=app ${output}`,
  )
  for (const [file, content] of Object.entries({ ...files, Dockerfile: dockerfile })) {
    mkdirSync(dirname(join(context, file)), { recursive: true })
    writeFileSync(join(context, file), content)
  }
  run('npm', ['install', '--package-lock-only'], context)
  run('git', ['clone', '--bare', '--depth=1', `file://${root}`, 'preforkd.git'])
  createBaseImage('node:24', debianRootfs('image-full', ['g++', 'make', 'python3', 'git', 'grep']))
  createBaseImage('node:24-slim', debianRootfs('image-slim', []))
  buildah(
    'build',
    '--isolation=chroot',
    '--pull-never',
    // The OCI format has no HEALTHCHECK.
    '--format=docker',
    '--volume=/etc/ssl/certs:/etc/ssl/certs:ro',
    `--volume=${folder}/preforkd.git:/preforkd.git:ro`,
    '--build-arg=PREFORKD_GIT=file:///preforkd.git',
    `--tag=${name}`,
    context,
  )
  const rootfs = buildah('mount', buildah('from', '--pull-never', name))
  const { config } = JSON.parse(buildah('inspect', '--type=image', name)).Docker
  writeFileSync(imageFile, JSON.stringify({ ...config, rootfs }))
}

/** The image that was built last. */
export function readImage(): Image {
  return JSON.parse(readFileSync(imageFile, 'utf8'))
}
