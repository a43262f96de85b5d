/**
 * Bundles test files with esbuild, once for all processes, and provides the command that runs a
 * bundle. Used by `all.mjs` and `one.mjs`.
 */

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { fileStartComment } from './file-times.mjs'
import { confineIfRoot } from './pid-namespace.mjs'
import { writeChangedFiles } from './write-changed.mjs'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** Keeps imports from dist external, so that tests use the same modules as `preforkd` itself. */
const externalDistPlugin = {
  name: 'built',
  setup: ({ onResolve }) =>
    onResolve({ filter: /\/dist\// }, ({ path, resolveDir }) => ({
      path: pathToFileURL(join(resolveDir, path)).href,
      external: true,
    })),
}

/**
 * Keeps `import.meta.url` pointing at the source file, so that a module still finds its sibling
 * files.
 */
const sourceUrlPlugin = {
  name: 'source-addresses',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.[jt]s$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8')
      if (!text.includes('import.meta.url')) return undefined
      // Prepend to the first line, to preserve line numbers.
      const address = JSON.stringify(pathToFileURL(path).href)
      return { contents: `const sourceAddress = ${address}; ${text}`, loader: 'ts' }
    }),
}

const outputDir = join(root, '.tap/compiled')

/**
 * tap has 250 modules, and every test process loads it. As one bundle it loads in half the time.
 */
let tapBuild
/** tap omits its own frames from stack traces only if its path contains this folder. */
const tapFile = join(outputDir, 'node_modules/@tapjs/all.mjs')

async function bundleTap() {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(import.meta.resolve('tap'))],
    outfile: tapFile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // Some of tap's modules are CommonJS and need `require`.
    banner: {
      js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url)",
    },
    logLevel: 'warning',
    write: false,
  })
  writeChangedFiles(outputFiles)
}

const bundledTapPlugin = {
  name: 'tap-in-one-file',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^tap$/ }, async () => {
      tapBuild ??= bundleTap()
      await tapBuild
      return { path: pathToFileURL(tapFile).href, external: true }
    }),
}

/** Tests check their process for leaks, so tests from different files must not run concurrently. */
const sequentialCheck = `import t from 'tap'; if (t.jobs !== 1) t.fail('a file has set t.jobs for all others')`

/**
 * Runs before each file, so that none depends on the files before it in its process. On Node.js 26,
 * importing tap adds `--no-warnings` to NODE_OPTIONS, which would hide warnings in child processes.
 */
const prologueFor = (file) => `
  import t from 'tap'
  import { useGenerousTimeScale } from './test/support/harness/time-scale.js'
  useGenerousTimeScale()
  t.before(() => t.comment('${fileStartComment}', ${JSON.stringify(file)}, Date.now()))
  if (process.env.TEST_NODE_OPTIONS) process.env.NODE_OPTIONS = process.env.TEST_NODE_OPTIONS
  else delete process.env.NODE_OPTIONS
`

/** Generates the entry module of each bundle, which imports its test files. */
const entryPlugin = (programs) => ({
  name: 'beginnings',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^program:/ }, ({ path }) => ({
      path: path.slice(8),
      namespace: 'program',
    }))
    // One module per file, because a module is evaluated only once.
    onResolve({ filter: /^prologue:/ }, ({ path }) => ({ path, namespace: 'prologue' }))
    onLoad({ filter: /^/, namespace: 'prologue' }, ({ path }) => ({
      contents: prologueFor(path.slice('prologue:'.length)),
      resolveDir: root,
    }))
    onLoad({ filter: /^/, namespace: 'program' }, ({ path }) => ({
      contents: programs[path]
        .flatMap((file) => [`prologue:${file}`, `./${file}`])
        .map((path) => `import ${JSON.stringify(path)}`)
        .concat(sequentialCheck)
        .join('\n'),
      resolveDir: root,
    }))
  },
})

/** Compiles test files into one bundle, and returns its path. */
export async function compile(name, files) {
  return (await compileAll({ [name]: files }))[0]
}

/**
 * Compiles several bundles, given by name. Each source file is read only once, which saves `npm
 * test` ten seconds.
 */
export async function compileAll(programs) {
  const names = Object.keys(programs)
  await build({
    entryPoints: names.map((name) => ({ in: `program:${name}`, out: name })),
    outdir: outputDir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    define: { 'import.meta.url': 'sourceAddress' },
    plugins: [entryPlugin(programs), externalDistPlugin, bundledTapPlugin, sourceUrlPlugin],
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'warning',
  })
  return names.map((name) => join(outputDir, `${name}.mjs`))
}

/**
 * The command that runs a compiled test. It unsets two variables that would slow down every Node.js
 * child process. With NODE_OPTIONS, tap hooks into each child at half a second of CPU.
 * NODE_EXTRA_CA_CERTS takes as long to load as Node.js itself, and no test needs it.
 * TEST_NODE_OPTIONS takes the place of NODE_OPTIONS, for a suite that needs a preload.
 */
export function commandFor(program) {
  const unsetFlags = ['NODE_OPTIONS', 'NODE_EXTRA_CA_CERTS'].flatMap((name) => ['-u', name])
  const { TEST_NODE_OPTIONS } = process.env
  const variables = TEST_NODE_OPTIONS ? [`NODE_OPTIONS=${TEST_NODE_OPTIONS}`] : []
  const command = [
    'env',
    ...unsetFlags,
    ...variables,
    process.execPath,
    join(root, 'test/support/runner/start.mjs'),
    program,
  ]
  return program.includes('suites/faults/quick.') ? confineIfRoot(command) : command
}
