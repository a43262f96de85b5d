/** Architecture: which way imports point, what the core and a kid never touch, and how files open. */

import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import ts from 'typescript'

/*
 * A folder of src, or a file at its top, is a part. A part imports parts of a lower rank, and its own files; so two of the same
 * rank, such as parent and kid, never import each other. Imports of types count too.
 */
const ranks: Readonly<Record<string, number>> = {
  'every-copy': 0,
  directory: 0,
  columns: 0,
  subcommand: 0,
  errors: 1,
  package: 2,
  unbundled: 3,
  options: 2,
  protocol: 3,
  core: 4,
  system: 5,
  parent: 6,
  kid: 6,
  features: 7,
  index: 8,
  cli: 9,
  tools: 10,
}

/** The folders of some parts, from the ground up. One imports only those before it; '' is the part's own files. */
const floorsOf: Readonly<Record<string, readonly string[]>> = {
  system: ['', 'files', 'processes', 'sockets'],
  parent: ['kids/spawn', 'kids', 'loop', 'news', 'server'],
  // The kernel of a kid knows no protocol. A file at its top is the contract with them.
  kid: ['kernel/book', 'kernel/handler', 'kernel', 'kernel/loop', 'life', ''],
}

/** Here a line names a feature or a tool, and nothing else does. */
const lists = /^(features\/(in-parent|in-kids|options)|cli\/subcommands|tools\/all|index)\.ts$/

/**
 * Features meet in the kernel. These few need another one, which cannot be left out without them: `why` is the reason. Tools and the
 * command may need any.
 */
const needs: readonly { feature: string; of: string; why: string }[] = [
  {
    feature: 'http scgi programs tls blocking',
    of: 'handlers',
    why: 'they speak through its sockets',
  },
  { feature: 'programs access-log scoreboard', of: 'http', why: 'they serve or note its requests' },
  { feature: 'blocking', of: 'scgi proxy-protocol', why: 'it speaks the same, without events' },
  { feature: 'access-log', of: 'logs', why: 'both write such files' },
  { feature: 'access-log', of: 'proxy-protocol', why: 'it believes the same proxies' },
  { feature: 'programs metrics', of: 'messages', why: 'they send messages to kids' },
  { feature: 'programs', of: 'taken-ports', why: 'both read what listens on this machine' },
  { feature: 'overload-log', of: 'timings', why: 'it sums them up' },
  {
    feature: 'admin',
    of: 'memory messages metrics overload-log scoreboard stacks timings',
    why: 'it shows what they know',
  },
]

/** Where a kid begins, and what it never loads: each costs every kid start-up time and memory. */
const kidEntries = ['kid/main.ts', 'features/in-kids.ts']
const notInKids = ['zod', 'commander', 'options/parse.ts', 'system/sockets/listeners.ts', 'tools/']

/** Names that would make the same state, event and time give different effects. */
const impure = new Set([
  ...['Date', 'performance', 'process', 'Buffer', 'console'],
  ...['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'],
])

/** What Node.js calls a thread or a process, where it must be called by that name. */
const namesOfNode = /(new|extends) Worker\b|\{ Worker \}|\^WORKER\$|\.worker\.id\b/g
const wrongWords = /\b(master|slave|utils|helpers|(?<!'|--)workers?(?![ _]thread| process))s?\b/i

/** The message of any error, which may have several lines, within a sentence or instead of one. */
const wholeMessage = /\$\{[^{}]*\.message\}|\bas Error\)\.message\b/

/** The files of src by their path below it. */
type Files = ReadonlyMap<string, string>

interface Import {
  /** As written: './round.js', 'zod'. */
  readonly module: string
  /** The path below src, for a file of ours. */
  readonly file: string | undefined
  /** Whether it is still there when the types are gone. */
  readonly atRunTime: boolean
}

function parse(path: string, text: string): ts.SourceFile {
  return ts.createSourceFile(path, text, ts.ScriptTarget.ES2022, true)
}

/** All imports of a file: declarations, re-exports, `import()`, and modules that are required. */
function importsOf(path: string, text: string): Import[] {
  const found: Import[] = []
  const add = (node: ts.Node | undefined, atRunTime: boolean) => {
    if (node === undefined || !ts.isStringLiteral(node)) return
    const module = node.text
    const file = module.startsWith('.')
      ? join(dirname(path), module).replace(/\.js$/, '.ts')
      : undefined
    found.push({ module, file, atRunTime })
  }
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node)) {
      add(node.moduleSpecifier, node.importClause?.isTypeOnly !== true)
    } else if (ts.isExportDeclaration(node)) {
      add(node.moduleSpecifier, !node.isTypeOnly)
    } else if (ts.isImportTypeNode(node)) {
      add(ts.isLiteralTypeNode(node.argument) ? node.argument.literal : undefined, false)
    } else if (ts.isCallExpression(node) && loads(node.expression)) {
      add(node.arguments[0], true)
    }
    ts.forEachChild(node, visit)
  }
  visit(parse(path, text))
  return found
}

/** Whether calling this loads a module: `import`, `require`, or what `createRequire` has made. */
function loads(callee: ts.Expression): boolean {
  if (callee.kind === ts.SyntaxKind.ImportKeyword) return true
  if (ts.isIdentifier(callee)) return callee.text === 'require'
  return ts.isCallExpression(callee) && callee.expression.getText() === 'createRequire'
}

function partOf(path: string): string {
  return path.includes('/') ? (path.split('/', 1)[0] as string) : path.replace(/\.ts$/, '')
}

/** The feature that a file belongs to. */
function featureOf(path: string): string | undefined {
  return /^features\/([^/]+)\//.exec(path)?.[1]
}

/** Where in its part a file stands. The longest name counts: kids/spawn is no kids. */
function floorOf(path: string): number {
  const floors = floorsOf[partOf(path)]
  const folder = dirname(path).split('/').slice(1).join('/')
  const names = floors?.filter((floor) => `${folder}/`.startsWith(floor === '' ? '/' : `${floor}/`))
  const [name] = (names ?? []).sort((a, b) => b.length - a.length)
  return name === undefined ? -1 : (floors as string[]).indexOf(name)
}

/** Every breach of the rules, one sentence each. */
function faultsOf(files: Files): string[] {
  const imports = new Map<string, Import[]>()
  for (const [path, text] of files) {
    if (path.endsWith('.ts')) imports.set(path, importsOf(path, text))
  }
  return [
    ...directionFaults(imports),
    ...circles(imports),
    ...kidFaults(imports),
    ...coreFaults(files, imports),
    ...addonFaults(imports),
    ...textFaults(files),
  ]
}

function directionFaults(imports: ReadonlyMap<string, Import[]>): string[] {
  const faults: string[] = []
  for (const [path, list] of imports) {
    const from = partOf(path)
    if (ranks[from] === undefined) faults.push(`${path} is in no part that this test knows`)
    for (const { file, module } of list) {
      if (file === undefined) continue
      if (!imports.has(file)) faults.push(`${path} imports ${module}, which is not in src`)
      const to = partOf(file)
      if (lists.test(path)) continue
      const [own, other] = [featureOf(path), featureOf(file)]
      if (own !== undefined && other !== undefined && own !== other && !mayNeed(own, other)) {
        faults.push(`${path} imports ${file}: ${own} does not need ${other}`)
      }
      if (to !== from && !((ranks[to] ?? Infinity) < (ranks[from] ?? -1))) {
        faults.push(`${path} imports ${file}: ${from} is not above ${to}`)
      }
      if (to === from && floorOf(file) > floorOf(path)) {
        faults.push(`${path} imports ${file}, which is on a higher floor of ${from}`)
      }
    }
  }
  return faults
}

function mayNeed(own: string, other: string): boolean {
  return needs.some(
    ({ feature, of }) => feature.split(' ').includes(own) && of.split(' ').includes(other),
  )
}

function circles(imports: ReadonlyMap<string, Import[]>): string[] {
  const faults: string[] = []
  const finished = new Set<string>()
  const walk = (path: string, trail: readonly string[]): void => {
    const at = trail.indexOf(path)
    if (at !== -1) {
      faults.push(`a circle: ${[...trail.slice(at), path].join(' -> ')}`)
      return
    }
    // A list loads what it names only when that is asked for.
    if (finished.has(path) || lists.test(path)) return
    for (const { file } of imports.get(path) ?? []) {
      if (file !== undefined) walk(file, [...trail, path])
    }
    finished.add(path)
  }
  for (const path of imports.keys()) walk(path, [])
  return faults
}

/** What a kid loads at run time, with the way to it. */
function kidFaults(imports: ReadonlyMap<string, Import[]>): string[] {
  const faults: string[] = []
  const seen = new Set<string>()
  const walk = (path: string, trail: string): void => {
    if (seen.has(path)) return
    seen.add(path)
    for (const { file, module, atRunTime } of imports.get(path) ?? []) {
      if (!atRunTime) continue
      const target = file ?? module
      if (notInKids.some((name) => target === name || target.startsWith(name))) {
        faults.push(`a kid loads ${target}: ${trail} -> ${target}`)
      }
      if (file !== undefined) walk(file, `${trail} -> ${file}`)
    }
  }
  for (const entry of kidEntries) walk(entry, entry)
  return faults
}

/** What decides is pure: the parent's core, and the book of a kid. */
const pure = /^(core|kid\/kernel\/book)\//

function coreFaults(files: Files, imports: ReadonlyMap<string, Import[]>): string[] {
  const faults: string[] = []
  for (const [path, list] of imports) {
    if (!pure.test(path)) continue
    for (const { file, module } of list) {
      if (file === undefined) faults.push(`${path} imports ${module}: the core has only itself`)
    }
    const visit = (node: ts.Node): void => {
      // Something of ours may be called so: only what is not a name that is given or looked up counts.
      const isName = (node.parent as { name?: ts.Node }).name === node
      if (ts.isIdentifier(node) && impure.has(node.text) && !isName) {
        faults.push(`${path} uses ${node.text}: the core is told all it needs`)
      }
      if (ts.isPropertyAccessExpression(node) && node.getText() === 'Math.random') {
        faults.push(`${path} uses Math.random: the core never guesses`)
      }
      ts.forEachChild(node, visit)
    }
    ts.forEachChild(parse(path, files.get(path) ?? ''), visit)
  }
  return faults
}

/** The lab has an addon of its own, and this door to it. */
const labDoor = 'tools/herd/lab/calls.ts'

function addonFaults(imports: ReadonlyMap<string, Import[]>): string[] {
  const faults: string[] = []
  for (const [path, list] of imports) {
    // Features and tools with system calls of their own have such a folder too.
    if (/(^|\/)system\//.test(path)) continue
    for (const { file, module } of list) {
      if (file === 'system/binding.ts' || /\.node$|(^|\/)native\//.test(module)) {
        faults.push(`${path} imports ${module}: src/system is the only door to the addon`)
      }
      if (file === 'system/addon.ts' && path !== labDoor) {
        faults.push(`${path} imports ${module}: ${labDoor} is the only door to the lab's addon`)
      }
    }
  }
  return faults
}

function textFaults(files: Files): string[] {
  const faults: string[] = []
  for (const [path, text] of files) {
    const opening = /\.[ch]$/.test(path) ? /^\/\*\n \* \S/ : /^(#!.*\n)?(\/\*\* .+ \*\/|\/\/ .+)\n/
    if (!opening.test(text)) {
      faults.push(`${path} does not open with a line that says what it is`)
    }
    if (wholeMessage.test(text)) {
      faults.push(`${path} puts a whole message into a sentence: reasonOf() takes its first line`)
    }
    if (/\b_handle\b/.test(text)) faults.push(`${path} reaches for Node's private _handle`)
    const word = wrongWords.exec(text.replace(namesOfNode, ''))
    if (word !== null) faults.push(`${path} says ${JSON.stringify(word[0])}`)
  }
  return faults
}

function readSource(): Files {
  const root = fileURLToPath(new URL('../src', import.meta.url))
  const files = new Map<string, string>()
  for (const entry of readdirSync(root, { recursive: true, encoding: 'utf8' }).sort()) {
    if (entry.includes('native/build/') || !/\.(ts|c|h)$/.test(entry)) continue
    files.set(entry, readFileSync(join(root, entry), 'utf8'))
  }
  return files
}

t.test('the source keeps the rules', async (t) => {
  const files = readSource()
  for (const entry of kidEntries) t.ok(files.has(entry), 'the way of a kid is followed from there')
  t.ok(files.size > 40, `${files.size} files were read`)
  t.strictSame(faultsOf(files), [])
})

t.test('processes are started in one place, which hears their errors', async (t) => {
  const place = 'system/processes/start-process.ts'
  for (const [path, text] of readSource()) {
    if (path === place || path.startsWith('tools/')) continue
    t.notMatch(text, /\b(spawn|fork)\b[^\n]*'node:child_process'/, `${path} starts none itself`)
  }
})

t.test('no process is signalled by its number, and no memory is shared', async (t) => {
  // A program's group is signalled by the number of its first, before that is reaped; the lab measures itself. 0 stands for
  // a kid's own group.
  const lawful = /^(tools\/herd\/|(features\/commands\/program|cli\/scouting)\.ts$)/
  for (const [path, text] of readSource()) {
    if (lawful.test(path)) continue
    t.notMatch(
      text,
      /(^|[^#\w])process\.kill\((?!0,)/,
      `${path} signals only by the handle of a process`,
    )
    t.notMatch(text, /new SharedArrayBuffer/, `${path} shares no memory`)
    // In a handler of signals hardly any call is safe; Node.js has its own, which only take note. Ours passes on to one of them.
    if (!path.endsWith('.ts') && path !== 'native/inspector.c')
      t.notMatch(text, /\b(signal|sigaction)\(/, path)
  }
})

/** A source tree with a fault of each kind; a file without a first line gets a proper one. */
const madeUp: Readonly<Record<string, string>> = {
  // Upwards or across, by whatever word.
  'core/up.ts': "import { b } from '../parent/up.js'",
  'parent/up.ts': "import type { C } from '../kid/across.js'",
  'kid/across.ts': "export * from '../system/up.js'",
  'system/up.ts': "export const e = () => import('../cli/e.js')",
  'cli/e.ts': '',
  'protocol/up.ts': "import '../core/pure.js'",
  'odds/a.ts': "import './gone.js'",
  // A circle of types.
  'core/a.ts': "import { b } from './b.js'",
  'core/b.ts': "import type { C } from './c.js'",
  'core/c.ts': "export type { A } from './a.js'",
  // What a kid loads at run time, however far away. Types alone are not loaded.
  'kid/main.ts':
    "import { a } from '../system/far.js'\nimport type { O } from '../options/parse.js'\ncreateRequire(import.meta.url)('commander')",
  'system/far.ts': "import { type E } from '../errors.js'\nconst load = require('commander')",
  'errors.ts': "import 'zod'",
  'options/parse.ts': '',
  // A core that looks at the world, and one that does not.
  'core/looks.ts':
    "import { EventEmitter } from 'node:events'\nexport const now = Date.now() + Math.random()",
  'core/pure.ts':
    '// Date is only spoken of\nexport const b = (kid: { process: 1 }) => kid.process',
  'core/pid.ts': 'export const c = (pid = process.pid) => pid',
  // Other doors to the addons, and a private one of Node.js.
  'system/binding.ts': "require('native/preforkd.node')",
  'system/addon.ts': '',
  'tools/herd/lab/calls.ts': "import { loadAddon } from '../../../system/addon.js'",
  'tools/a.ts': "import { loadAddon } from '../system/addon.js'",
  'parent/a.ts': "import { binding } from '../system/binding.js'",
  'kid/b.ts': "const addon = require('native/preforkd.node')\nsocket._handle.fd",
  // Errors that may break a line of the log.
  'parent/c.ts': `log.error(\`no reload: \${error.message}\`)`,
  'parent/d.ts': 'log.error((error as Error).message)',
  'parent/e.ts': `log.error(\`no reload: \${reasonOf(error)}\`)`,
  // First lines, and words.
  'package.ts': 'export const a = 1\n',
  'index.ts': '/** Made for the Workers. */\n',
  'cli/main.ts': '#!/usr/bin/env node\n/** Not in a worker thread. */\n',
}

t.test('each kind of fault is found, and nothing else', async (t) => {
  const hasFirstLine = /^(#|\/\*\*|export const a = 1)/
  const files = Object.entries(madeUp).map(
    ([path, text]) =>
      [path, hasFirstLine.test(text) ? text : `/** What it is. */\n${text}\n`] as const,
  )
  const wholeMessage = 'puts a whole message into a sentence: reasonOf() takes its first line'
  t.strictSame(faultsOf(new Map(files)).sort(), [
    'a circle: core/a.ts -> core/b.ts -> core/c.ts -> core/a.ts',
    'a kid loads commander: kid/main.ts -> commander',
    'a kid loads commander: kid/main.ts -> system/far.ts -> commander',
    'a kid loads zod: kid/main.ts -> system/far.ts -> errors.ts -> zod',
    'core/looks.ts imports node:events: the core has only itself',
    'core/looks.ts uses Date: the core is told all it needs',
    'core/looks.ts uses Math.random: the core never guesses',
    'core/pid.ts uses process: the core is told all it needs',
    'core/up.ts imports parent/up.ts: core is not above parent',
    'index.ts says "Workers"',
    'kid/b.ts imports native/preforkd.node: src/system is the only door to the addon',
    "kid/b.ts reaches for Node's private _handle",
    'odds/a.ts imports ./gone.js, which is not in src',
    'odds/a.ts is in no part that this test knows',
    'package.ts does not open with a line that says what it is',
    'parent/a.ts imports ../system/binding.js: src/system is the only door to the addon',
    `parent/c.ts ${wholeMessage}`,
    `parent/d.ts ${wholeMessage}`,
    'parent/up.ts imports kid/across.ts: parent is not above kid',
    'protocol/up.ts imports core/pure.ts: protocol is not above core',
    'system/up.ts imports cli/e.ts: system is not above cli',
    "tools/a.ts imports ../system/addon.js: tools/herd/lab/calls.ts is the only door to the lab's addon",
  ])
})
