/**
 * Tests the packed package: its contents, its type declarations, and that it runs without the
 * source tree.
 */

import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join, posix } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import t from 'tap'
import ts from 'typescript'
import { removePrivateTypes } from '../../../src/scripts/public-types.mjs'
import { lintPackage } from './lint.mjs'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const tempDir = mkdtempSync(join(tmpdir(), 'preforkd-'))
t.teardown(() => rmSync(tempDir, { recursive: true }))

// Skip the scripts, which would build the binaries for every platform (npm run prebuilds).
const npmPackArgs = ['pack', '--ignore-scripts', '--json', '--pack-destination', tempDir]
const [packed] = JSON.parse(execFileSync('npm', npmPackArgs, { cwd: root, encoding: 'utf8' }))
const packedFiles = new Set<string>(packed.files.map((file: { path: string }) => file.path))
const tarball = join(tempDir, packed.filename)
execFileSync('tar', ['-xf', tarball, '-C', tempDir])
const unpackedDir = join(tempDir, 'package')
// The pack script, which was skipped above, would do this.
removePrivateTypes(unpackedDir)
symlinkSync(join(root, 'node_modules'), join(tempDir, 'node_modules'))

t.test('package: runs no scripts on install', async (t) => {
  const { scripts } = JSON.parse(readFileSync(join(unpackedDir, 'package.json'), 'utf8'))
  for (const name of ['preinstall', 'install', 'postinstall']) t.notOk(scripts[name], name)
  // Package managers build a top-level binding.gyp even without an install script.
  t.notOk(packedFiles.has('binding.gyp'))
})

t.test('package: contains only the expected files', async (t) => {
  const expectedFiles =
    /^(dist\/(.+\.(js|d\.c?ts)|(parent|kid|tools|index|service)\.cjs|page\.html|LICENSES\.txt)|prebuilds\/.+|docs\/(page\.png|herd\.svg|reference\/(latency|overload)\.svg|(dev\/|reference\/)?[\w-]+\.md)|examples\/.+|src\/native\/(binding\.gyp|[\w-]+\.[ch])|src\/tools\/herd\/lab\/native\/herd\.c|[A-Z]+(\.md)?|package\.json)$/
  t.same([...packedFiles].filter((file) => !expectedFiles.test(file)).join('\n'), '')
})

t.test('package: all relative links in its docs point to files that it contains', async (t) => {
  const danglingLinks: string[] = []
  for (const page of packedFiles) {
    if (!page.endsWith('.md')) continue
    for (const [, to = ''] of readFileSync(join(unpackedDir, page), 'utf8').matchAll(
      /\]\(([^)#\s]+)/g,
    )) {
      const target = posix.join(dirname(page), to).replace(/\/$/, '')
      const isPacked = [...packedFiles].some(
        (file) => file === target || file.startsWith(`${target}/`),
      )
      if (!to.includes(':') && !isPacked) danglingLinks.push(`${page}: ${to}`)
    }
  }
  t.same(danglingLinks.join('\n'), '')
})

t.test('package: publint and attw report no problems', async (t) => {
  t.same(await lintPackage(tarball, unpackedDir), [])
})

/** Declarations for the names that code samples in the docs use without defining them. */
const ambientDeclarations = `import type { PreforkerOptions } from 'preforkd'
import type { Produce } from 'preforkd/scgi'
declare global {
  const app: any, fastify: any, plugin: any, produce: Produce, completeHandshake: any, sendCloseFrame: any
  const io: any, Server: any, server: any, createMcpServer: any
  const kid: import('preforkd').Kid, socket: import('node:net').Socket
  function isBanned(address: string | undefined): boolean
  function readSettings(): Promise<PreforkerOptions>
}
`

/** Packages that the samples import, and that are not installed. */
const assumedPackages = [
  '@opentelemetry/sdk-node',
  '@modelcontextprotocol/server',
  '@socket.io/cluster-adapter',
  '@socket.io/redis-streams-adapter',
  'redis',
]

/** The errors of these files in strict mode. */
function typeCheck(files: readonly string[], options: ts.CompilerOptions = {}): string[] {
  const program = ts.createProgram(files, {
    strict: true,
    // Skip only TypeScript's own declaration files. All others are checked, including ours.
    skipDefaultLibCheck: true,
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.NodeNext,
    types: ['node'],
    noEmit: true,
    ...options,
  })
  return ts.getPreEmitDiagnostics(program).map(({ file, messageText }) => {
    return `${file?.fileName}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`
  })
}

/** Writes a file into the package, where it can import `preforkd`. Returns its path. */
function writeProgram(name: string, source: string): string {
  const file = join(unpackedDir, 'programs', name)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, source)
  return file
}

/** Saves each code block of this language in the packed docs as a TypeScript module. */
function writeCodeSamples(language: 'js' | 'ts'): string[] {
  const blockPattern = new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs')
  return [...packedFiles]
    .filter((page) => page.endsWith('.md'))
    .flatMap((page) =>
      [...readFileSync(join(unpackedDir, page), 'utf8').matchAll(blockPattern)].map(
        ([, source = ''], at) => writeProgram(`${page}-${language}-${at}.mts`, source),
      ),
    )
}

t.test('package: the JavaScript in its docs type-checks against its declarations', async (t) => {
  const samples = writeCodeSamples('js')
  const modules = assumedPackages.map((name) => `declare module '${name}'`).join('\n')
  const assumptions = [
    writeProgram('assumed.d.ts', ambientDeclarations),
    writeProgram('packages.d.ts', modules),
  ]
  // The parameters of these samples have no types.
  t.same(typeCheck([...assumptions, ...samples], { noImplicitAny: false }), [])
  t.ok(samples.length > 10)
})

/** How programs read an address. */
const addressUses = `import type { SocketAddress } from 'preforkd'
export const port: number | undefined = server.address?.port
for (const address of server.addresses) {
  if ('port' in address) [address.port.toFixed(), address.host.length]
  else address.path.length
  if (address.kind === 'tcp') [address.port.toFixed(), address.ipv6Only]
  else address.path.length
}
export const first: SocketAddress | undefined = server.address
export const mocked: typeof server.address = first
// @ts-expect-error
export const text: string | undefined = server.address?.port
`

/** Express ships no types. These cover what its example uses. */
const expressDeclarations = `declare module 'express' {
  export default function express(): {
    get(path: string, route: (request: any, response: any) => void): void
    listen(port: number, host: string): void
  }
}
`

t.test('package: its examples, and the TypeScript in its docs, pass strict mode', async (t) => {
  const samples = writeCodeSamples('ts')
  const examples = [...packedFiles]
    .filter((file) => /^examples\/.*\.[cm]?[jt]s$/.test(file))
    .map((file) => join(unpackedDir, file))
  const others = [
    writeProgram('express.d.ts', expressDeclarations),
    writeProgram('server.d.ts', "declare const server: import('preforkd').Preforker"),
    writeProgram('address.mts', addressUses),
  ]
  t.same(typeCheck([...samples, ...examples, ...others], { allowJs: true, checkJs: true }), [])
  t.ok(samples.length >= 4 && examples.length >= 15)
})

t.test('package: the types of every entry point resolve in a CommonJS project', async (t) => {
  const project = join(tempDir, 'commonjs')
  mkdirSync(join(project, 'node_modules'), { recursive: true })
  symlinkSync(unpackedDir, join(project, 'node_modules/preforkd'))
  const { exports } = JSON.parse(readFileSync(join(unpackedDir, 'package.json'), 'utf8'))
  const imports = Object.keys(exports)
    .filter((path) => !path.endsWith('.json'))
    .map(
      (path, at) => `import * as entry${at} from 'preforkd${path.slice(1)}'
      export const hasExports${at}: {} extends typeof entry${at} ? never : true = true`,
    )
  const file = join(project, 'main.cts')
  writeFileSync(file, imports.join('\n'))
  for (const name of ['CommonJS', 'Node16', 'NodeNext'] as const)
    t.same(typeCheck([file], { module: ts.ModuleKind[name], esModuleInterop: true }), [], name)
})

t.test("package: the manual's first handler serves a client", async (t) => {
  // Put the binaries where npm run prebuilds would.
  const prebuildDir = `package/prebuilds/${process.platform}-${process.arch}`
  cpSync(join(root, 'src/native/build/Release'), join(tempDir, prebuildDir), { recursive: true })
  const page = readFileSync(join(unpackedDir, 'docs/reference/handlers.md'), 'utf8')
  const [, example = ''] = /<!-- file: h\.mjs -->\n```js\n(.*?)```/s.exec(page) ?? []
  writeFileSync(join(tempDir, 'h.mjs'), example)

  const args = ['package/dist/cli/main.js', '--handler', './h.mjs', '--listen', `unix:${tempDir}/s`]
  const server = spawn(process.execPath, args, {
    cwd: tempDir,
    stdio: ['ignore', 'inherit', 'pipe'],
  })
  t.teardown(() => server.kill('SIGKILL'))
  for await (const chunk of server.stderr) if (/"msg":"ready/.test(`${chunk}`)) break
  t.match(await text(connect(join(tempDir, 's'))), /^hello from kid \d, pid \d+\n$/)
  server.kill()
  t.same(await once(server, 'exit'), [0, null])
})

t.test(
  'package: bundling it gives an error that says to mark it external, and that works',
  async (t) => {
    const app = join(tempDir, 'app')
    mkdirSync(join(app, 'node_modules'), { recursive: true })
    symlinkSync(unpackedDir, join(app, 'node_modules/preforkd'))
    writeFileSync(join(app, 'package.json'), '{ "name": "app" }')
    const program = join(app, 'bundled.mjs')
    writeFileSync(
      program,
      "import { createPreforker } from 'preforkd'\ncreatePreforker({ kid: 'x' })\n",
    )
    const runBundle = async (format: 'esm' | 'cjs', external: string[]) => {
      const outfile = join(app, `bundle.${format === 'esm' ? 'mjs' : 'cjs'}`)
      const buildOptions = { bundle: true, platform: 'node', logLevel: 'silent' } as const
      await build({ ...buildOptions, entryPoints: [program], format, external, outfile })
      return spawnSync(process.execPath, [outfile], { encoding: 'utf8' })
    }
    for (const format of ['esm', 'cjs'] as const) {
      const { stderr } = await runBundle(format, [])
      t.match(stderr, /UsageError: preforkd cannot be bundled: mark it as external/)
    }
    t.match(await runBundle('esm', ['preforkd']), { status: 0, stderr: '' })
  },
)
