/**
 * `npm run without -- NAME...`: deletes features in a copy of the project, as whoever leaves them
 * out would, and builds and tests the rest. `all` stands for every feature at once, `each` for one
 * after another.
 */

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { run, withProjectCopy } from './copy.mjs'

/**
 * Registry files that list the features and tools. Any other import of one is a real dependency.
 */
const registryFiles = [
  'features/in-parent.ts',
  'features/in-kids.ts',
  'features/options.ts',
  'cli/subcommands.ts',
  'tools/all.ts',
  'index.ts',
]
const importPattern = /(?:from|import\(|import) ?'(\.[^']+)\.js'/g

/**
 * The removable folder that a file belongs to: a feature, a tool or the CLI. Undefined for the base
 * server.
 */
const partOf = (file) => /^((features|tools)\/[^/]+|cli)\//.exec(file)?.[1]

function importsOf(src, file) {
  const text = readFileSync(join(src, file), 'utf8')
  return [...text.matchAll(importPattern)].map(([, path]) => join(dirname(file), path))
}

/** These parts, plus all that depend on them directly or indirectly. */
function withDependents(src, parts) {
  const files = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && partOf(file) && !registryFiles.includes(file))
    .map((file) => [partOf(file), importsOf(src, file).map(partOf)])
  const removed = new Set(parts)
  for (let before = 0; before < removed.size; ) {
    before = removed.size
    for (const [part, needs] of files)
      if (needs.some((each) => removed.has(each))) removed.add(part)
  }
  return [...removed]
}

/** Removes a registry file's imports of deleted modules, and the uses of the imported names. */
function pruneRegistryFile(src, file) {
  const importsMissingModule = (line) =>
    [...line.matchAll(importPattern)].some(
      ([, path]) => !existsSync(join(src, dirname(file), `${path}.ts`)),
    )
  const text = readFileSync(join(src, file), 'utf8')
  const parts = text.split(/(?<=\n)(?=import|export| {2}\[|\]|$)/)
  const names = parts
    .filter(importsMissingModule)
    .flatMap((part) => /^import \{ (\w+) \}/.exec(part)?.[1] ?? [])
  const left = parts.filter((part) => !importsMissingModule(part)).join('')
  const unnamed = names.reduce((all, name) => all.replace(new RegExp(`\\b${name}(, )?`), ''), left)
  writeFileSync(join(src, file), unnamed)
}

function pruneRegistries(src) {
  if (!existsSync(join(src, 'tools/herd'))) {
    const path = join(src, 'native/binding.gyp')
    const target = / {4}\{\n {6}'target_name': 'herd',.*?\n {4}\},\n/s
    writeFileSync(path, readFileSync(path, 'utf8').replace(target, ''))
  }
  for (const file of registryFiles) if (existsSync(join(src, file))) pruneRegistryFile(src, file)
}

/** Removes the deleted entry points from package.json. */
function prunePackageJson(copy) {
  const path = join(copy, 'package.json')
  const { exports, bin, ...rest } = JSON.parse(readFileSync(path, 'utf8'))
  const hasSource = (distPath) =>
    existsSync(join(copy, distPath.replace('./dist/', 'src/').replace(/\.d\.ts$|\.js$/, '.ts')))
  const left = Object.entries(exports).filter(
    ([, { types }]) => types === undefined || hasSource(types),
  )
  const commands = Object.entries(bin).filter(([, file]) => hasSource(file))
  const shorter = { ...rest, exports: Object.fromEntries(left), bin: Object.fromEntries(commands) }
  writeFileSync(path, JSON.stringify(shorter, null, 2))
}

/**
 * Deletes the tests of removed features and the tools that use their options, which no longer
 * compile. Everything else must compile.
 */
function deleteBroken(copy) {
  for (;;) {
    const errors = tsc(copy)
    const broken = new Set(
      errors.map((line) => /^(test|examples)\/[^(]+|^src\/tools\/[^/(]+(?=\/)/.exec(line)?.[0]),
    )
    if (broken.has(undefined)) throw new Error(`the rest does not compile:\n${errors.join('\n')}`)
    if (broken.size === 0) return
    for (const path of broken) rmSync(join(copy, path), { recursive: true })
    pruneRegistries(join(copy, 'src'))
    const long = join(copy, 'test/long.mjs')
    const left = (line, path) => (existsSync(join(copy, path)) ? line : '')
    writeFileSync(long, readFileSync(long, 'utf8').replace(/^ {2}'(.+)',\n/gm, left))
  }
}

/** Runs tsc and returns its error lines. */
function tsc(copy) {
  const { stdout } = spawnSync('npx', ['tsc', '--noEmit', '--pretty', 'false'], {
    cwd: copy,
    encoding: 'utf8',
  })
  return stdout.split('\n').filter((line) => /^\w/.test(line))
}

/**
 * The test files under the folders in TESTS, such as TESTS=core,options. If unset, an empty list,
 * which runs all of `npm test`.
 */
function selectedTests(copy) {
  const folders = process.env.TESTS?.split(',') ?? []
  return folders.flatMap((folder) =>
    readdirSync(join(copy, 'test', folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.test.ts'))
      .map((file) => join('test', folder, file)),
  )
}

function testWithout(names) {
  withProjectCopy('without', (_, copy) => {
    const src = join(copy, 'src')
    const removed = withDependents(
      src,
      names.map((name) => `features/${name}`),
    )
    process.stdout.write(`without ${removed.join(', ')}\n`)
    for (const part of removed) rmSync(join(src, part), { recursive: true })
    pruneRegistries(src)
    prunePackageJson(copy)
    deleteBroken(copy)
    if (process.env.TESTS === 'none') return
    run('npm', ['run', 'build'], { cwd: copy })
    run('node', ['test/all.mjs', ...selectedTests(copy)], { cwd: copy })
  })
}

const features = readdirSync('src/features', { withFileTypes: true })
  .filter((each) => each.isDirectory())
  .map(({ name }) => name)

const [firstArgument, ...more] = process.argv.slice(2)
if (firstArgument === 'each') for (const name of features) testWithout([name])
else if (firstArgument === 'all') testWithout(features)
else testWithout([firstArgument, ...more])
