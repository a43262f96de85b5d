/**
 * Splits a bundle into parts, so that a process compiles only the code that it runs.
 *
 * V8 parses all of a script before it runs any, and that takes far longer than skipping a string.
 * So a deferred part is a string at the end of the bundle, and is compiled at its first import. It
 * is in memory from the start, like the rest. Each module is in exactly one part, so its state and
 * its classes exist once.
 */

import { relative, resolve } from 'node:path'
import { build } from 'esbuild'

const mainPart = 'main'
const stdinModule = '<stdin>'

/**
 * Maps each module to its part. `deferred` maps the name of a part to a pattern for its entry
 * modules. A part has what only lazy imports of those reach, and no earlier part has.
 */
function assignModules(inputs, deferred) {
  const partOf = new Map()
  const entriesOf = new Map(Object.keys(deferred).map((part) => [part, []]))
  const visit = (module, part) => {
    if (partOf.has(module)) return
    partOf.set(module, part)
    for (const { path, kind, external } of inputs[module].imports) {
      if (external) continue
      const isLazy = kind !== 'import-statement'
      const other = isLazy && Object.keys(deferred).find((name) => deferred[name].test(path))
      if (other && other !== part) entriesOf.get(other).push(path)
      else visit(path, part)
    }
  }
  visit(stdinModule, mainPart)
  for (const [part, entries] of entriesOf) for (const entry of entries) visit(entry, part)
  const unassigned = Object.keys(inputs).find((module) => !partOf.has(module))
  if (unassigned !== undefined) throw new Error(`list the part of ${unassigned} after its importer`)
  return partOf
}

/** The imports that cross from one part to another. */
function findCrossings(inputs, partOf) {
  return Object.entries(inputs).flatMap(([importer, { imports }]) =>
    imports
      .filter(({ path, external }) => !external && partOf.get(path) !== partOf.get(importer))
      .map(({ path, original }) => ({ importer, specifier: original ?? path, module: path })),
  )
}

/**
 * Replaces each import from another part with a CommonJS stub that calls `requireFromPart`. The
 * default import of CommonJS is all of its exports, so an ES module gets a second stub in front,
 * which passes on its own default export.
 */
function crossingsPlugin(root, inputs, crossings, partOf) {
  const targets = new Map(crossings.map((c) => [`${c.importer} ${c.specifier}`, c.module]))
  // The extension tells esbuild the format.
  const stubOf = (module, ext) => ({
    path: `${module}.${ext}`,
    namespace: 'part',
    pluginData: module,
  })
  return {
    name: 'crossings',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /./, namespace: 'part' }, ({ pluginData }) => stubOf(pluginData, 'cjs'))
      onResolve({ filter: /./ }, ({ importer, path }) => {
        const module = targets.get(`${relative(root, importer)} ${path}`)
        if (module === undefined) return undefined
        return stubOf(module, inputs[module].format === 'esm' ? 'js' : 'cjs')
      })
      onLoad({ filter: /\.js$/, namespace: 'part' }, ({ pluginData }) => ({
        contents: "export * from 'stub'; export { default } from 'stub'",
        pluginData,
      }))
      onLoad({ filter: /\.cjs$/, namespace: 'part' }, ({ pluginData: module }) => ({
        contents: `module.exports = requireFromPart('${partOf.get(module)}', '${module}')`,
      }))
    },
  }
}

/** Undoes the line continuations of `lineLimit`, so that grep finds a message in a bundle. */
function joinStrings(code) {
  return code.replaceAll(/\\./gs, (sequence) => (sequence === '\\\n' ? '' : sequence))
}

/** What a deferred part gets from the main part. */
const partParameters = ['require', '__filename', 'partModules', 'requireFromPart']

/** Appends the deferred parts to the main one. Stack traces show their lines in that file. */
function joinParts(mainCode, deferredCode, filename) {
  let text = `${mainCode}
function requireFromPart(part, module) {
  if (!(part in partModules)) {
    const [lineOffset, source] = sourceOfPart(part)
    const options = { filename: '${filename}', lineOffset }
    require('node:vm').compileFunction(source, ${JSON.stringify(partParameters)}, options)(${partParameters})
  }
  return partModules[part][module]()
}
function sourceOfPart(part) {
`
  for (const [part, code] of deferredCode) {
    // A compiled string has no module loader.
    if (/\bimport\(/.test(code)) throw new Error(`the part ${part} imports a file at run time`)
    const lineOffset = text.split('\n').length - 1
    text += `if (part === '${part}') return [${lineOffset}, \`${code.replace(/[\\`]|\$\{/g, '\\$&')}\`]\n`
  }
  return `${text}}\n`
}

/**
 * Builds a CommonJS bundle from `options.stdin`. Returns its code, and the paths of its modules.
 * `filename` is what stack traces show for the deferred parts.
 */
export async function buildInParts(options, deferred, filename) {
  const root = options.absWorkingDir
  const { inputs } = (await build({ ...options, metafile: true })).metafile
  const partOf = assignModules(inputs, deferred)
  const crossings = findCrossings(inputs, partOf)
  const buildPart = async (part) => {
    const exposed = new Set(crossings.map((c) => c.module).filter((m) => partOf.get(m) === part))
    const table = [...exposed].map(
      (m) => `'${m}': () => require(${JSON.stringify(resolve(root, m))})`,
    )
    const isMain = part === mainPart
    const contents = `partModules['${part}'] = { ${table} }\n${isMain ? options.stdin.contents : ''}`
    const { outputFiles } = await build({
      ...options,
      stdin: { ...options.stdin, contents },
      banner: { js: `${options.banner.js}${isMain ? ', partModules = {}' : ''};` },
      plugins: [crossingsPlugin(root, inputs, crossings, partOf), ...(options.plugins ?? [])],
    })
    return [part, joinStrings(outputFiles[0].text)]
  }
  const [[, mainCode], ...deferredCode] = await Promise.all(
    [...new Set(partOf.values())].map(buildPart),
  )
  return { code: joinParts(mainCode, deferredCode, filename), modules: Object.keys(inputs) }
}
