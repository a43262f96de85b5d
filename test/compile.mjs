/** Compiles tests by esbuild, once for all processes, and says how a compiled one is run; for `all.mjs` and `one.mjs`. */

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('..', import.meta.url))

/** What is built is not compiled again: a test has the same modules as `preforkd`. */
const built = {
  name: 'built',
  setup: ({ onResolve }) =>
    onResolve({ filter: /\/dist\// }, ({ path, resolveDir }) => ({
      path: pathToFileURL(join(resolveDir, path)).href,
      external: true,
    })),
}

/** A module finds what stands beside its source: `import.meta.url` stays the address of the source. */
const sourceAddresses = {
  name: 'source-addresses',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.[jt]s$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8')
      if (!text.includes('import.meta.url')) return undefined
      // On the first line, so that lines keep their numbers.
      const address = JSON.stringify(pathToFileURL(path).href)
      return { contents: `const sourceAddress = ${address}; ${text}`, loader: 'ts' }
    }),
}

const compiled = join(root, '.tap/compiled')

/** tap has 250 modules. Each process that runs tests loads it, and loads it in half the time as one file. */
let tap
/** tap leaves itself out of the stacks that it shows if it finds itself in such a folder. */
const tapFile = join(compiled, 'node_modules/@tapjs/all.mjs')

function bundleTap() {
  return build({
    entryPoints: [fileURLToPath(import.meta.resolve('tap'))],
    outfile: tapFile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // Some of its modules are CommonJS.
    banner: {
      js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url)",
    },
    logLevel: 'warning',
  })
}

const tapInOneFile = {
  name: 'tap-in-one-file',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^tap$/ }, async () => {
      tap ??= bundleTap()
      await tap
      return { path: pathToFileURL(tapFile).href, external: true }
    }),
}

/** Tests look for what is left in their process, so those of different files must not run at the same time. */
const inTurns = `import t from 'tap'; if (t.jobs !== 1) t.fail('a file has set t.jobs for all others')`

/** The first module of each program imports its files. */
const beginnings = (programs) => ({
  name: 'beginnings',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^program:/ }, ({ path }) => ({
      path: path.slice(8),
      namespace: 'program',
    }))
    onLoad({ filter: /^/, namespace: 'program' }, ({ path }) => ({
      // Tests have all options, as users do.
      contents: ['src/features/in-parent.ts', ...programs[path]]
        .map((file) => `import ${JSON.stringify(`./${file}`)}`)
        .concat(inTurns)
        .join('\n'),
      resolveDir: root,
    }))
  },
})

/** Compiles test files into one program, and returns its path. */
export async function compile(name, files) {
  return (await compileAll({ [name]: files }))[0]
}

/** The same for several programs, by their names. Each source is read once for all: that saves `npm test` ten seconds. */
export async function compileAll(programs) {
  const names = Object.keys(programs)
  await build({
    entryPoints: names.map((name) => ({ in: `program:${name}`, out: name })),
    outdir: compiled,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    define: { 'import.meta.url': 'sourceAddress' },
    plugins: [beginnings(programs), built, tapInOneFile, sourceAddresses],
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'warning',
  })
  return names.map((name) => join(compiled, `${name}.mjs`))
}

/**
 * The command that runs a compiled test, without two variables that each Node.js process below it would pay for. By
 * NODE_OPTIONS tap hooks into all its children: half a second of CPU each. Certificates take as long to load as Node.js
 * itself, and no test needs them.
 */
export function commandFor(program) {
  const without = ['NODE_OPTIONS', 'NODE_EXTRA_CA_CERTS'].flatMap((name) => ['-u', name])
  return ['env', ...without, process.execPath, join(root, 'test/start.mjs'), program]
}
