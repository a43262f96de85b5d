/**
 * `npm run suite -- recipes`: runs the manual's test recipe in node:test, Vitest and Jest, and its
 * recipes for c8, bundlers and ts-node. Also checks preforkd against the real pino-http and dotenv.
 * Arguments select scenarios by name.
 */

import assert from 'node:assert/strict'
import { execSync, spawnSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import fc from 'fast-check'
import { packageFolder } from '../../../src/common/package.js'
import { parseEnvText } from '../../../src/parent/kids/spawn/env-syntax.js'
import { installManifest } from '../programs/folder.js'
import { createDrainScenarios } from './drains.js'
import { createMonitoringScenarios } from './monitoring.js'

const readProjectFile = (path: string): string => readFileSync(join(packageFolder(), path), 'utf8')
const folder = installManifest(
  'preforkd-recipes',
  readProjectFile('test/suites/recipes/packages.json'),
)

/** Copies the build, because the runners would transform a linked package like the user's code. */
function installPreforkd(): void {
  const target = join(folder, 'node_modules/preforkd')
  rmSync(target, { recursive: true, force: true })
  for (const name of ['dist', 'package.json']) {
    cpSync(join(packageFolder(), name), join(target, name), { recursive: true })
  }
  for (const name of ['src', 'prebuilds'])
    symlinkSync(join(packageFolder(), name), join(target, name))
}

/** The first JavaScript block after `marker`. */
function readCodeBlock(page: string, marker: string): string {
  const text = readProjectFile(page)
  return /```js\n(.*?)```/s.exec(text.slice(text.indexOf(marker)))?.[1] ?? assert.fail(marker)
}

/** Writes a file, runs Node.js with `args` and that file, and returns the output. */
function runFile(args: readonly string[], file: string, source: string, exitCode = 0): string {
  writeFileSync(join(folder, file), source)
  const options = { cwd: folder, encoding: 'utf8', timeout: 120_000 } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, [...args, file], options)
  assert.equal(status, exitCode, stdout + stderr)
  return stdout + stderr
}

const runnerImport = /^import .* from 'node:test'$/m

function runNodeTest(source: string): string {
  return runFile(['--test'], 'node.test.mjs', source)
}

function runVitest(source: string, flags: readonly string[] = [], exitCode = 0): string {
  const adapted = source.replace(runnerImport, "import { afterAll, beforeAll, test } from 'vitest'")
  const args = ['node_modules/vitest/vitest.mjs', 'run', '--testTimeout=30000', ...flags]
  return runFile(args, 'vitest.test.mjs', adapted, exitCode)
}

function runJest(source: string): string {
  const adapted = source
    .replace(runnerImport, '')
    .replaceAll(/^import (.*) from (.*)$/gm, 'const $1 = require($2)')
  return runFile(['node_modules/jest/bin/jest.js', '--testTimeout=30000'], 'jest.test.js', adapted)
}

const recipe = readCodeBlock('docs/reference/testing.md', '# Testing')

/** The recipe, and the other operations that wait for timers or handle errors of Node.js. */
function withFakeTimers(enable: string): string {
  return `${recipe.replace('const server', `${enable}\nconst server`)}
test('reloads', () => server.reload())
test('fails to start', async () => {
  const start = (handler, port) =>
    createPreforker({ handler, listen: '127.0.0.1:' + port, kids: 1, logLevel: 'silent' }).start()
  await assert.rejects(start('./h.mjs', server.address.port), { code: 'EADDRINUSE' })
  await assert.rejects(start('./missing.mjs', 0), { name: 'KidError' })
})`
}

function checkPinoHttp(): void {
  const source = `import { createServer } from 'node:http'
import pinoHttp from 'pino-http'
import { createPreforker } from 'preforkd'
const { log } = createPreforker({ handler: './h.mjs' })
const logRequest = pinoHttp({ logger: log, customProps: () => ({ shop: 1 }) })
const server = createServer((request, response) => logRequest(request, response, () => response.end()))
server.listen(0, '127.0.0.1', () => fetch('http://127.0.0.1:' + server.address().port).then(() => server.close()))`
  assert.match(runFile([], 'pino-http.mjs', source), /"shop":1,.*request completed/)
}

/** Random files of assignments, comments and rulers give the same variables as with dotenv. */
function compareWithDotenv(): void {
  const { parse } = createRequire(join(folder, '/'))('dotenv')
  const assignment = fc
    .tuple(
      fc.constantFrom('A=', 'export B=', ' C = ', 'D: x'),
      fc.string({ unit: fc.constantFrom(...'an= \t#"\'`\\<$') }),
    )
    .map((parts) => parts.join(''))
  const line = fc.oneof(assignment, fc.constantFrom('', ' ', ' # A=1', '#====', 'E="1\n2"'))
  const property = fc.property(fc.array(line), (lines) => {
    const text = lines.join('\n')
    const { variables, problems } = parseEnvText(text)
    if (problems.length === 0) assert.deepEqual(Object.fromEntries(variables), parse(text))
  })
  fc.assert(property, { numRuns: 20_000, seed: 1 })
}

const developmentPage = 'docs/development.md'

/** Runs the page's `npx` command for a tool, and returns its output. */
function runDocumentedCommand(tool: string, suffix = ''): string {
  const text = readProjectFile(developmentPage).replaceAll('\\\n', '')
  const [command] = new RegExp(`npx ${tool}[^\`\n]*`).exec(text) ?? assert.fail(tool)
  return execSync(command + suffix, { cwd: folder, encoding: 'utf8', stdio: 'pipe' })
}

function checkCoverage(): void {
  runVitest(recipe)
  assert.match(runDocumentedCommand('c8', ' vitest.test.mjs'), /h\.mjs +\| +100 /)
}

/** The start fails unless a kid finds the built handler and its default export. */
function checkBundler(tool: string): void {
  const main = readCodeBlock(developmentPage, '### Bundling').replace(
    '{ handler }).start()',
    "{ handler, listen: '127.0.0.1:0' }).start().then((server) => server.stop())",
  )
  writeFileSync(join(folder, 'main.mjs'), main)
  writeFileSync(join(folder, 'webpack.config.mjs'), readCodeBlock(developmentPage, 'With webpack'))
  rmSync(join(folder, 'dist'), { recursive: true, force: true })
  runDocumentedCommand(tool)
  assert.match(runFile([], 'built.mjs', "import './dist/main.mjs'"), /ready: /)
}

function checkTsNode(): void {
  const config = { compilerOptions: { module: 'commonjs', target: 'es2022' } }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config))
  writeFileSync(join(folder, 'handler.ts'), 'export default (socket: any) => socket.end()')
  writeFileSync(join(folder, 'wrapper.cjs'), "module.exports = require('./handler.ts')")
  const source = `import { createPreforker } from 'preforkd'
const server = createPreforker({
  handler: './wrapper.cjs', nodeArgs: ['-r', 'ts-node/register'], listen: '127.0.0.1:0', kids: 1, readyTimeout: '60s',
})
server.start().then(() => server.stop())`
  const args = ['--enable-source-maps', 'node_modules/.bin/ts-node', '--transpile-only']
  assert.match(runFile(args, 'main.ts', source), /ready: /)
}

/** Repeats the test of async contexts with real libraries. */
function checkContextLibraries(file: string): void {
  const stores = join(folder, file)
  writeFileSync(stores, readProjectFile(`test/suites/recipes/${file}`))
  const args = ['test/support/runner/all.mjs', 'test/integration/process/async-context.test.ts']
  const env = { ...process.env, MORE_STORES: stores }
  const { status, stdout } = spawnSync(process.execPath, args, { cwd: packageFolder(), env })
  assert.equal(status, 0, String(stdout))
}

const scenarios: Record<string, () => unknown> = {
  'node:test': () => runNodeTest(recipe),
  'node:test, fake timers': () =>
    runNodeTest(withFakeTimers("import { mock } from 'node:test'\nmock.timers.enable()")),
  vitest: () => runVitest(recipe),
  'vitest, fake timers': () =>
    runVitest(withFakeTimers("import { vi } from 'vitest'\nvi.useFakeTimers()")),
  'vitest, threads': () =>
    assert.match(runVitest(recipe, ['--pool=threads'], 1), /set pool: 'forks'/),
  jest: () => runJest(recipe),
  'jest, fake timers': () => runJest(withFakeTimers('jest.useFakeTimers()')),
  'cls-hooked and Sentry': () => checkContextLibraries('context-stores.cjs'),
  'two copies of cls-hooked': () => checkContextLibraries('cls-hooked-stores.cjs'),
  AsyncHooksContextManager: () => checkContextLibraries('opentelemetry-stores.cjs'),
  ...createMonitoringScenarios(folder, readCodeBlock('docs/monitoring.md', 'file: telemetry.mjs')),
  ...createDrainScenarios(folder),
  c8: checkCoverage,
  esbuild: () => checkBundler('esbuild'),
  webpack: () => checkBundler('webpack'),
  'ts-node': checkTsNode,
  'pino-http': checkPinoHttp,
  dotenv: compareWithDotenv,
}

installPreforkd()
writeFileSync(join(folder, 'h.mjs'), readCodeBlock('README.md', '<!-- file: h.mjs -->'))
const words = process.argv.slice(2)
for (const [name, run] of Object.entries(scenarios)) {
  if (words.length > 0 && !words.some((word) => name.includes(word))) continue
  try {
    await run()
    console.log(`ok    ${name}`)
  } catch (error) {
    process.exitCode = 1
    console.log(`FAIL  ${name}: ${error instanceof Error ? error.message : error}`)
  }
}
