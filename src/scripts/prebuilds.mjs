/**
 * `npm run prebuilds`: cross-compiles the native code for every supported platform, and checks each
 * file. `--compile-only` skips linking and keeps nothing. That is for CI, because zig takes minutes
 * to build each target's libc before it first links.
 */

import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { checkElf, checkMachO } from './binaries.mjs'
import { stampPrebuilds } from './stamp.mjs'

/**
 * The addons link against a glibc no newer than the oldest that Node.js 20 supports. musl (Alpine
 * Linux) loads the same files, and a check below verifies that it has every symbol. The launcher is
 * static, so it runs everywhere and starts faster.
 */
const machines = {
  'linux-x64': { addon: 'x86_64-linux-gnu.2.17', program: 'x86_64-linux-musl' },
  'linux-arm64': { addon: 'aarch64-linux-gnu.2.17', program: 'aarch64-linux-musl' },
  'darwin-x64': { addon: 'x86_64-macos.11.0', program: 'x86_64-macos.11.0' },
  'darwin-arm64': { addon: 'aarch64-macos.11.0', program: 'aarch64-macos.11.0' },
}

const sources = 'src/native'
const isCompileOnly = process.argv.includes('--compile-only')

function run(command, args) {
  const { status, error } = spawnSync(command, args, { stdio: 'inherit' })
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error ?? status}`)
}

/** The folder with zig's headers and C libraries for all targets. */
function zigLibraryFolder() {
  const { stdout, stderr, error } = spawnSync('zig', ['env'], { encoding: 'utf8' })
  // The output is JSON up to zig 0.14, and ZON since.
  const folder = /lib_dir"?(?::| =) "(.+)"/.exec(stdout ?? '')?.[1]
  if (folder !== undefined) return folder
  console.error(
    error?.code === 'ENOENT'
      ? 'cross-compiling needs zig on the PATH (conda-forge has it); for this machine alone, npm pack is enough'
      : `zig env did not report its library directory: ${error?.message ?? stderr.trim()}`,
  )
  process.exit(1)
}

/** The Node.js headers that node-gyp used. This script runs after it. */
function nodeHeadersFolder() {
  const [, home] = readFileSync(join(sources, 'build/config.gypi'), 'utf8').match(
    /"nodedir": "(.+)"/,
  )
  return join(home, 'include/node')
}

/**
 * The source files of each target in binding.gyp, which is valid JavaScript once its comments are
 * removed.
 */
function sourceLists() {
  const text = readFileSync(join(sources, 'binding.gyp'), 'utf8').replace(/^ *#.*/gm, '')
  const { targets } = runInNewContext(`(${text})`)
  return Object.fromEntries(targets.map((target) => [target.target_name, target.sources]))
}

function compile(target, files, out, flags, linkFlags) {
  const common = [
    '-std=gnu11',
    '-Wall',
    '-Wextra',
    '-Wno-missing-field-initializers',
    '-fvisibility=hidden',
    '-O2',
  ]
  const paths = files.map((file) => join(sources, file))
  const cc = ['cc', '-target', target, ...common, ...flags]
  if (isCompileOnly) for (const path of paths) run('zig', [...cc, '-c', path, '-o', `${out}.o`])
  else run('zig', [...cc, '-s', ...linkFlags, ...paths, '-o', out])
}

/** Builds all binaries for one platform into a subfolder of `output`. */
function build(machine, output) {
  const { addon, program } = machines[machine]
  const folder = join(output, machine)
  const isMac = machine.startsWith('darwin')
  const forAddon = ['-fPIC', '-DNAPI_VERSION=8', `-I${nodeHeadersFolder()}`, `-I${sources}`]
  const shared = isMac ? ['-shared', '-Wl,-undefined,dynamic_lookup'] : ['-shared']
  const { launch, preforkd, herd } = sourceLists()
  mkdirSync(folder, { recursive: true })
  compile(program, launch, join(folder, 'launch'), [], isMac ? [] : ['-static'])
  compile(addon, preforkd, join(folder, 'preforkd.node'), forAddon, shared)
  // The lab works only on Linux.
  if (!isMac) compile(addon, herd, join(folder, 'herd.node'), forAddon, shared)
}

/** Lists the problems of one platform's binaries. */
function checkPlatform(machine) {
  const folder = join('prebuilds', machine)
  const isMac = machine.startsWith('darwin')
  return readdirSync(folder).flatMap((file) => {
    const path = join(folder, file)
    const problems = isMac ? checkMachO(path, machine) : checkElf(path, machine, inMusl)
    return problems.map((problem) => `${path} ${problem}`)
  })
}

const musl = readFileSync(join(zigLibraryFolder(), 'libc/musl/libc.S'), 'utf8')
// Looks for the label, because a macro declares some symbols, such as those that take a time.
const inMusl = (name) => musl.includes(`\n${name}:\n`)

const output = isCompileOnly ? join(sources, 'build/cross') : 'prebuilds'
rmSync(output, { recursive: true, force: true })
for (const machine of Object.keys(machines)) build(machine, output)
if (isCompileOnly) rmSync(output, { recursive: true })
else {
  const problems = Object.keys(machines).flatMap(checkPlatform)
  for (const problem of problems) console.error(problem)
  if (problems.length > 0) process.exitCode = 1
  else stampPrebuilds('.')
}
