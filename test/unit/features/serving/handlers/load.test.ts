/** Loading a handler module: what is accepted, and the one sentence for everything else. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import {
  detectProtocol,
  loadModule,
  requireDefaultFunction,
} from '../../../../../src/features/serving/handlers/load.js'
import { explainLoadError } from '../../../../../src/features/serving/handlers/load-errors.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'

function writeSource(t: Test, source: string, name = 'handler.mjs'): string {
  const path = join(shortTempDirectory(t), name)
  writeFileSync(path, source)
  return path
}

const handler = 'export default () => {}\n'

test('loadModule: finds the handler and its hooks in each module format', async (t) => {
  const hook = '() => "hook"'
  for (const [name, source] of [
    [
      'a.mjs',
      `${handler}export const setup = ${hook}, allowHalfOpen = false, warmRequests = ['GET /']`,
    ],
    ['a.cjs', `module.exports = Object.assign(() => {}, { setup: ${hook} })`],
    ['a.cjs', `module.exports = Object.assign({}, { default() {}, setup: ${hook} })`],
  ] as const) {
    const module = await loadModule(writeSource(t, source, name))
    t.equal(requireDefaultFunction(module, name), module.default)
    t.equal(module.setup?.({} as never), 'hook', source)
  }
})

test('loadModule: names what is wrong with a module', async (t) => {
  const table = [
    [
      '',
      /has no default export; it exports nothing; .*"export default handle".* without --handler/,
    ],
    ['export const a = 1, b = 2', /has no default export; it exports a, b; /],
    [`${handler}export const teardown = 1`, /exports teardown, but it is not a function: number$/],
    [`${handler}export const warmRequests = 'GET /'`, /exports warmRequests, but/],
    [`${handler}export const warmRequests = ['GET /', '/']`, /exports warmRequests, but/],
    [`${handler}export const allowHalfOpen = 'on'`, /neither true nor false: string$/],
    [
      'export default {}',
      /exports nothing; .*"module.exports = handle"; if it is an app that calls listen\(\)/,
    ],
    ['export default { listen() {} }', /exports an HTTP app, which needs --protocol http; /],
    ['export default { port: 80 }', /default export that is not a function: object; /],
    ['export function setup() {}; export function run() {}', /"export default run"/],
    [
      'export default { a() {}, handler() {} }',
      /"module.exports.default = module.exports.handler"/,
    ],
    ['export default null', /default export that is not a function: object; /],
    ['export default 7', /default export that is not a function: number; /],
    ['throw new Error("no database")', /failed to load: .*no database$/],
    [
      '\nimport "./gone.mjs"',
      /failed to load: .*handler\.mjs:2 imports .*gone\.mjs, which does not exist$/,
    ],
  ] as const
  for (const [source, message] of table) {
    const path = writeSource(t, source)
    const load = async () => requireDefaultFunction(await loadModule(path), path)
    await t.rejects(load, { name: 'KidError', message }, source)
  }
  const missingPath = join(shortTempDirectory(t), 'missing.mjs')
  await t.rejects(loadModule(missingPath), { message: /^handler \S+ does not exist$/ })
})

test("detectProtocol: guesses http or tcp from an export's methods or parameter names", async (t) => {
  const table = [
    ['({ listen() {} })', 'http'],
    ['({ fetch() {} })', 'http'],
    ['({ callback() {} })', 'http'],
    ['(req, res) => {}', 'http'],
    ['(async function app(_request, response, next) {})', 'http'],
    ['(socket, kid) => {}', 'tcp'],
    ['({ listen: 80 })', undefined],
    ['null', undefined],
  ] as const
  for (const [source, protocol] of table)
    t.equal(detectProtocol(new Function(`return ${source}`)()), protocol, source)
})

test('explainLoadError: explains the errors that it knows, and no others', async (t) => {
  const importer = writeSource(
    t,
    "import 'first'\n// second\nimport 'other'\nrequire('@scope/second')",
  )
  const notFound = (name: string, file = importer) =>
    new Error(`Cannot find package '${name}' imported from ${file}`)
  const notInstalled = 'which is not installed: run npm install'
  const esmMessage = "Unexpected token 'export'"
  const extensionError = (file: string, code = 'ERR_UNKNOWN_FILE_EXTENSION') =>
    Object.assign(new TypeError(`Unknown file extension for ${file}`), { code })
  const table = [
    [notFound('first'), `${importer}:1 imports first, ${notInstalled}`],
    [notFound('@scope/second'), `${importer}:4 imports @scope/second, ${notInstalled}`],
    [notFound('computed'), `${importer} imports computed, ${notInstalled}`],
    [notFound('./a', `${importer}.gone`), `${importer}.gone imports ./a, which does not exist`],
    [
      Object.assign(new SyntaxError(esmMessage), { stack: '/app/a.js:1\n' }),
      '/app/a.js is an ES module',
    ],
    [Object.assign(new SyntaxError(esmMessage), { stack: undefined }), 'a file is an ES module'],
    [extensionError('a.mts'), `Node.js ${process.versions.node} cannot run TypeScript`],
  ] as const
  for (const [error, start] of table)
    t.equal(explainLoadError(error)?.slice(0, start.length), start)
  for (const error of [
    null,
    new Error(esmMessage),
    new SyntaxError('Unexpected end of input'),
    extensionError('a.vue'),
    extensionError('a.ts', 'ENOENT'),
  ])
    t.equal(explainLoadError(error), undefined, String(error))
})

test('explainLoadError: tells a path alias and a TypeScript source from a missing package', async (t) => {
  const project = t.testdir({
    'tsconfig.base.json': `{ "compilerOptions": { "baseUrl": "src", "paths": {
      // "old": ["x"],
      "@app/*": ["*"], "lib/*": ["*"], "config": ["x"], "*": ["types/*"],
    } } }`,
    src: { 'db.ts': '' },
  })
  const explain = (name: string, importer = 'src/h.ts') =>
    explainLoadError(
      new Error(`Cannot find package '${name}' imported from ${project}/${importer}`),
    )
  for (const name of ['@/a', '~', '$lib', '@app/a', 'lib', 'lib/a', 'config', 'db'])
    t.match(explain(name), /is a path alias/, name)
  for (const name of ['express', '@apple/a', 'library', 'configure', 'old'])
    t.match(explain(name), /run npm install$/, name)
  t.match(explain('config', 'node_modules/a/index.js'), /run npm install$/)
  for (const name of ['db', 'db.js'])
    t.match(explain(`${project}/src/${name}`), /import it as db.ts/, name)
})
