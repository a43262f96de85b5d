/**
 * `npm run suite -- coverage`: runs all tests, or the named files, and prints which lines of src ran
 * in any process.
 *
 * tap's own coverage would miss the kids. The usual reporters map each process through the source
 * maps, which is too slow for the thousands of processes of a run. This one maps each bundle once.
 */

import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { formatMissedLines, listTokens, markTokens } from './line-coverage.mjs'

const runNode = (args, env) =>
  spawnSync(process.execPath, args, { stdio: 'inherit', env: { ...process.env, ...env } }).status ??
  1

const listMappedDistFiles = () =>
  readdirSync('dist', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.map'))
    .map((file) => join('dist', file.replace(/\.map$/, '')))

/** Otherwise each process would parse the source map, and copy it into its coverage file. */
function removeSourceMapComment(file) {
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^\/\/# sourceMappingURL=.*\n/m, ''))
}

/** The tokens from src in a script of this project, or undefined if it has no source map. */
function readScript(url) {
  if (!url.startsWith(`${pathToFileURL('.')}/`) || url.includes('/node_modules/')) return undefined
  const path = fileURLToPath(url)
  if (!existsSync(`${path}.map`)) return undefined
  const { sources, mappings } = JSON.parse(readFileSync(`${path}.map`, 'utf8'))
  const map = { sources: sources.map((each) => relative('', join(dirname(path), each))), mappings }
  const tokens = listTokens(readFileSync(path, 'utf8'), map).filter(({ source }) =>
    /^src\/.*\.ts$/.test(source),
  )
  return { tokens, ran: new Uint8Array(tokens.length) }
}

/** A process that is killed while it exits leaves half a file. */
function readProcessCoverage(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8')).result
  } catch (error) {
    if (error instanceof SyntaxError) return []
    throw error
  }
}

/** Maps each source file to its lines, and each line to whether it ran. Only code in dist counts. */
function mergeCoverage(files) {
  const urls = listMappedDistFiles().map((file) => pathToFileURL(file).href)
  const scripts = new Map(urls.map((url) => [url, readScript(url)]))
  const linesBySource = new Map()
  for (const { source, line } of [...scripts.values()].flatMap(({ tokens }) => tokens)) {
    if (!linesBySource.has(source)) linesBySource.set(source, new Map())
    linesBySource.get(source).set(line, false)
  }
  for (const file of files) {
    for (const { url, functions } of readProcessCoverage(file)) {
      if (!scripts.has(url)) scripts.set(url, readScript(url))
      const script = scripts.get(url)
      if (script !== undefined) markTokens(script.tokens, functions, script.ran)
    }
  }
  for (const script of scripts.values()) {
    for (const { source, line } of script?.tokens.filter((_, at) => script.ran[at]) ?? []) {
      const lines = linesBySource.get(source)
      if (lines?.has(line)) lines.set(line, true)
    }
  }
  return linesBySource
}

function printReport(linesBySource) {
  const summarize = (lineMaps) => {
    const flags = lineMaps.flatMap((lines) => [...lines.values()])
    const ranCount = flags.filter(Boolean).length
    return `${((100 * ranCount) / flags.length).toFixed(1)}% (${ranCount} of ${flags.length} lines)`
  }
  const sources = [...linesBySource.keys()].sort()
  for (const source of sources) {
    const missed = formatMissedLines(linesBySource.get(source))
    if (missed !== '') console.log(`${source}: not run: ${missed}`)
  }
  console.log()
  for (const folder of new Set(sources.map((source) => source.split('/', 2).join('/')))) {
    const inFolder = sources.filter((source) => `${source}/`.startsWith(`${folder}/`))
    console.log(
      `${folder.padEnd(16)} ${summarize(inFolder.map((each) => linesBySource.get(each)))}`,
    )
  }
  console.log(`${'all'.padEnd(16)} ${summarize([...linesBySource.values()])}`)
}

const named = process.argv.slice(2)
const folder = mkdtempSync(join(tmpdir(), 'preforkd-coverage-'))
try {
  // Kids may run as a different user.
  chmodSync(folder, 0o1777)
  if (runNode(['src/scripts/build.mjs', '--coverage']) !== 0) throw new Error('the build failed')
  for (const file of listMappedDistFiles()) removeSourceMapComment(file)
  const tests = ['test/support/runner/all.mjs', ...(named.length > 0 ? named : ['--all'])]
  process.exitCode = runNode(tests, { NODE_V8_COVERAGE: folder })
  const files = readdirSync(folder).map((file) => join(folder, file))
  console.log(`\nMerging the coverage of ${files.length} processes and threads`)
  printReport(mergeCoverage(files))
} finally {
  rmSync(folder, { recursive: true, force: true })
  // Restore the ordinary build, so that no source map is packed.
  for (const file of listMappedDistFiles()) rmSync(`${file}.map`)
  if (runNode(['src/scripts/build.mjs']) !== 0) process.exitCode = 1
}
