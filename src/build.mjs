/**
 * Makes the programs in dist from src, for `npm run build`. The types beside them come from the TypeScript compiler.
 *
 * Parent and kid are one file each. A parent reads both when it starts, and needs neither of them any more. Besides, one file
 * takes less time to load than a hundred modules.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
/** To measure coverage: with maps, and under their real names. */
const isMeasured = process.argv.includes('--coverage')
const nameOfKid = isMeasured ? pathToFileURL(join(dist, 'kid.cjs')) : 'preforkd/dist/kid.cjs'

/** @type {import('esbuild').BuildOptions} */
const common = {
  absWorkingDir: root,
  bundle: true,
  platform: 'node',
  target: 'node20',
  // Its main file loads the others in a way that cannot be bundled.
  alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
  logLevel: 'warning',
  sourcemap: isMeasured,
}

function write(name, text) {
  mkdirSync(dirname(join(dist, name)), { recursive: true })
  writeFileSync(join(dist, name), text)
}

/** Makes one file of all that `contents` requires. Returns the folders of the packages in it. */
async function buildProgram(name, contents, how) {
  const { metafile } = await build({
    ...common,
    stdin: { contents, resolveDir: join(root, 'src') },
    outfile: `dist/${name}`,
    format: 'cjs',
    metafile: true,
    define: { 'import.meta.url': 'address' },
    banner: { js: "const address = require('node:url').pathToFileURL(__filename).href" },
    ...how,
  })
  const paths = Object.keys(metafile.inputs)
  return paths.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [])
}

/** A kid may log after its packages have gone from disk. So they are in its file, and still loaded only when it does. */
const withPino = {
  name: 'with-pino',
  setup({ onLoad, onEnd }) {
    let isFound = false
    onLoad({ filter: /\/src\/kid\/kernel\/handler\/log\.ts$/ }, ({ path }) => {
      const contents = readFileSync(path, 'utf8').replace(
        'createRequire(import.meta.url)',
        'require',
      )
      isFound = contents.includes("require('pino')")
      return { contents, loader: 'ts' }
    })
    onEnd(() => {
      if (!isFound) throw new Error('cannot find the code that loads pino in a kid')
    })
  },
}

/** The tools are a program of their own: no server needs them. */
const withoutTools = {
  name: 'without-tools',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\.\.\/all\.js$/ }, () => ({ path: './tools.cjs', external: true })),
}

/** Some may have been left out. */
const isThere = ([, source]) => existsSync(join(root, 'src', `${source}.ts`))

/** What the parent's file offers. Each part is run only when it is asked for. */
const parts = [
  ['index', 'index'],
  ['service', 'features/service/index'],
  ['command', 'cli/main'],
].filter(isThere)

const packages = [
  ...(await buildProgram(
    'parent.cjs',
    parts.map(([name, source]) => `exports.${name} = () => require('./${source}.js')`).join('\n'),
    // All but p-timeout, which CommonJS cannot load.
    { external: ['commander', 'pino'], plugins: [withoutTools] },
  )),
  ...(await buildProgram('tools.cjs', "export * from './tools/all.js'", {
    external: ['commander', 'pino'],
  })),
  ...(await buildProgram(
    'kid.cjs',
    `const known = () => require('./features/in-kids.js').inKids
    exports.app = (load) => require('./kid/main.js').app(known(), load)
    exports.main = () => require('./kid/main.js').main(known())`,
    {
      plugins: [withPino],
      footer: {
        // In stacks, a descriptor would say nothing.
        js: `if (require.main === module) exports.main()\n//# sourceURL=${nameOfKid}`,
      },
    },
  )),
]

/** What a handler imports: package.json says which files these are. The parent's are in its file. */
const { exports: entries } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const { '.': _, './service': __, './package.json': ___, ...imported } = entries
const moduleOf = (path) => path.replace(/^\.\/dist\/|(\.d\.ts|\.js)$/g, '')

/** These, the programs of the lab, and what stands where servers of the first release look for it. */
const alone = {
  ...Object.fromEntries(
    Object.values(imported).map((each) => [moduleOf(each.default), moduleOf(each.types)]),
  ),
  unbundled: 'unbundled',
  ...Object.fromEntries(
    ['client', 'cluster', 'handler', 'kid', 'parent'].map((name) => [
      `herd/lab-${name}`,
      `tools/herd/lab/lab-${name}`,
    ]),
  ),
  'admin/desk': 'features/admin/replaced',
}
await build({
  ...common,
  entryPoints: Object.entries(alone)
    .filter(isThere)
    .map(([out, from]) => ({ in: `src/${from}.ts`, out })),
  outdir: 'dist',
  format: 'esm',
  packages: 'external',
})

const parent = createRequire(import.meta.url)('../dist/parent.cjs')
for (const [name] of parts.filter(([name]) => name !== 'command')) {
  write(
    `${name}.js`,
    `import './unbundled.js'
import parent from './parent.cjs'
export const { ${Object.keys(parent[name]()).join(', ')} } = parent.${name}()
`,
  )
}
write(
  'cli/main.js',
  `#!/usr/bin/env node
import { createRequire } from 'node:module'
const require = createRequire(import.meta.url)
// Scripts ask for it often: it takes no longer than Node.js itself.
if (process.argv.slice(2).join(' ') === '--version') console.log(require('../../package.json').version)
else require('../parent.cjs').command().command()
`,
)

/** By these paths, parents of the first release load kids, and their admin interface. A parent without /proc does so too. */
write('kid/main.js', "import kid from '../kid.cjs'\nkid.main()\n")
write('kid/app.js', "import kid from '../kid.cjs'\nawait kid.app()\n")
for (const name of isThere(['', alone['admin/desk']]) ? ['resources', 'steering'] : []) {
  write(`admin/${name}.js`, "export * from './desk.js'\n")
}

/** The licences of the packages that are in our files: they ask for that. */
const licences = [...new Set(packages)].map((folder) => {
  const names = ['LICENSE', 'LICENSE.md', 'license', 'license.md']
  const file = names.map((name) => join(root, folder, name)).find(existsSync)
  if (file === undefined) throw new Error(`${folder} has no licence`)
  return `${folder.replace(/.*node_modules\//, '')}\n\n${readFileSync(file, 'utf8')}`
})
write('LICENSES.txt', licences.join('\n\n'))
