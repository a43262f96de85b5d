/**
 * Enforces the architecture: import direction, purity of the core, what kids may load, and file
 * header comments.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import ts from 'typescript'

/*
 * Each top-level folder or file of src is a part. A part may import only its own files and parts of
 * a lower rank, so parts of equal rank, such as parent and kid, never import each other. Type
 * imports count too.
 */
const rankByPart: Readonly<Record<string, number>> = {
  common: 1,
  options: 2,
  protocol: 3,
  core: 4,
  system: 5,
  parent: 6,
  kid: 6,
  features: 7,
  index: 8,
  service: 8,
  tools: 9,
  cli: 10,
}

/**
 * The layers within some parts, lowest first. A folder may import only from those before it. ''
 * stands for the part's top-level files.
 */
const layersByPart: Readonly<Record<string, readonly string[]>> = {
  system: ['', 'files', 'processes', 'sockets'],
  parent: ['kids/spawn', 'kids', 'loop', 'reporting', 'server'],
  // The kid runtime knows no protocol. Its top-level files are the interface to the protocols.
  kid: ['runtime/scheduler', 'runtime/handler', 'runtime', 'runtime/loop', 'lifecycle', ''],
}

/** The folders of src/features, each with the other groups that it may import. */
const importsByGroup: Readonly<Record<string, readonly string[]>> = {
  serving: [],
  operations: [],
  monitoring: ['serving'],
  admin: [],
}

/**
 * Even where their groups allow it, features normally interact only through the base server. These
 * are the exceptions, each with its reason in `why`. Tools and the CLI may import any feature.
 */
const featureDependencies: readonly { feature: string; of: string; why: string }[] = [
  {
    feature: 'proxy-protocol handlers http scgi apps tls blocking',
    of: 'sockets',
    why: 'they serve connections through them',
  },
  { feature: 'scgi apps blocking', of: 'handlers', why: 'they load a module as it does' },
  {
    feature: 'apps access-log scoreboard sticky',
    of: 'http',
    why: 'they serve or record its requests',
  },
  { feature: 'apps handlers blocking', of: 'pending-work', why: "they run the user's code" },
  { feature: 'blocking', of: 'scgi proxy-protocol', why: 'it parses the same protocols' },
  { feature: 'access-log', of: 'logs', why: 'both write log files' },
  { feature: 'memory', of: 'stacks', why: 'it names a leak by the same choice of frames' },
  { feature: 'logs', of: 'metrics', why: 'it summarizes the waiting times of an overload' },
  { feature: 'apps metrics', of: 'messages', why: 'they send messages to kids' },
]

/**
 * The entry points of a kid, and the modules that it must never load because they cost startup time
 * and memory.
 */
const kidEntries = ['kid/main.ts', 'features/in-kids.ts']
const forbiddenInKids = [
  'zod',
  'commander',
  'options/parse.ts',
  'system/sockets/listeners.ts',
  'tools/',
]

/** Globals that would let the same state, event and time produce different effects. */
const impureGlobals = new Set([
  'Date',
  'performance',
  'process',
  'Buffer',
  'console',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
])

/** The only files that may name a socket's private `_handle`. */
const usersOfSocketHandle = new Set([
  // Nothing public gives the descriptor of an app's outbound socket.
  'features/serving/apps/system/own-backlog.ts',
  // Only libuv knows how much of a large write a Unix socket has taken.
  'features/serving/sockets/transfer-progress.ts',
  // Nothing public keeps Node.js from reading past a PROXY header, or before an app listens again.
  'features/serving/sockets/suspend-reading.ts',
  // The list of private members.
  'kid/lifecycle/node-internals.ts',
])

const forbiddenWords = /\b(master|slave|utils|helpers)s?\b/i

/** Matches code that logs a whole error message, which may span several lines. */
const wholeMessage = /\$\{[^{}]*\.message\}|\bas Error\)\.message\b/

/** The content of each source file, by path relative to src. */
type SourceFiles = ReadonlyMap<string, string>

interface Import {
  /** The specifier as written: './round.js', 'zod'. */
  readonly module: string
  /** The path relative to src, for a relative import. */
  readonly file: string | undefined
  /** false for a type-only import. */
  readonly atRunTime: boolean
}

function parse(path: string, text: string): ts.SourceFile {
  return ts.createSourceFile(path, text, ts.ScriptTarget.ES2022, true)
}

/** Finds all imports of a file: declarations, re-exports, `import()` and `require()`. */
function importsOf(path: string, text: string): Import[] {
  const foundImports: Import[] = []
  const addImport = (node: ts.Node | undefined, atRunTime: boolean) => {
    if (node === undefined || !ts.isStringLiteral(node)) return
    const module = node.text
    const file = module.startsWith('.')
      ? join(dirname(path), module).replace(/\.js$/, '.ts')
      : undefined
    foundImports.push({ module, file, atRunTime })
  }
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node)) {
      addImport(node.moduleSpecifier, node.importClause?.isTypeOnly !== true)
    } else if (ts.isExportDeclaration(node)) {
      addImport(node.moduleSpecifier, !node.isTypeOnly)
    } else if (ts.isImportTypeNode(node)) {
      addImport(ts.isLiteralTypeNode(node.argument) ? node.argument.literal : undefined, false)
    } else if (ts.isCallExpression(node) && loadsModule(node.expression)) {
      addImport(node.arguments[0], true)
    }
    ts.forEachChild(node, visit)
  }
  visit(parse(path, text))
  return foundImports
}

/** Whether the callee loads a module: `import`, `require`, or the result of `createRequire`. */
function loadsModule(callee: ts.Expression): boolean {
  if (callee.kind === ts.SyntaxKind.ImportKeyword) return true
  if (ts.isIdentifier(callee)) return callee.text === 'require'
  return ts.isCallExpression(callee) && callee.expression.getText() === 'createRequire'
}

function partOf(path: string): string {
  return path.includes('/') ? (path.split('/', 1)[0] as string) : path.replace(/\.ts$/, '')
}

/** The group and the feature that a file belongs to. `admin` is a group of one feature. */
function featureOf(path: string): { group: string; name: string } | undefined {
  const [, group, folder = ''] = /^features\/([^/]+)\/(?:([^/]+)\/)?/.exec(path) ?? []
  return group === undefined ? undefined : { group, name: group === 'admin' ? group : folder }
}

/**
 * The index of a file's layer within its part. The longest match wins, so kids/spawn does not count
 * as kids.
 */
function layerIndex(path: string): number {
  const floors = layersByPart[partOf(path)]
  const folder = dirname(path).split('/').slice(1).join('/')
  const names = floors?.filter((floor) => `${folder}/`.startsWith(floor === '' ? '/' : `${floor}/`))
  const [name] = (names ?? []).sort((a, b) => b.length - a.length)
  return name === undefined ? -1 : (floors as string[]).indexOf(name)
}

/** Returns one sentence for each violation of the rules. */
function findViolations(files: SourceFiles): string[] {
  const imports = new Map<string, Import[]>()
  for (const [path, text] of files) {
    if (path.endsWith('.ts')) imports.set(path, importsOf(path, text))
  }
  return [
    ...directionViolations(imports),
    ...featureViolations(imports),
    ...findCycles(imports),
    ...kidViolations(imports),
    ...purityViolations(files, imports),
    ...addonViolations(imports),
    ...procViolations(files),
    ...textViolations(files),
    ...wiringViolations(files),
  ]
}

function directionViolations(imports: ReadonlyMap<string, Import[]>): string[] {
  const violations: string[] = []
  for (const [path, list] of imports) {
    const fromPart = partOf(path)
    if (rankByPart[fromPart] === undefined)
      violations.push(`${path} is in no part that this test knows`)
    for (const { file, module } of list) {
      if (file === undefined) continue
      if (!imports.has(file)) violations.push(`${path} imports ${module}, which is not in src`)
      const toPart = partOf(file)
      if (
        toPart !== fromPart &&
        !((rankByPart[toPart] ?? Infinity) < (rankByPart[fromPart] ?? -1))
      ) {
        violations.push(`${path} imports ${file}: ${fromPart} is not above ${toPart}`)
      }
      if (toPart === fromPart && layerIndex(file) > layerIndex(path)) {
        violations.push(`${path} imports ${file}, which is on a higher floor of ${fromPart}`)
      }
    }
  }
  return violations
}

function featureViolations(imports: ReadonlyMap<string, Import[]>): string[] {
  const violations: string[] = []
  for (const [path, list] of imports) {
    const own = featureOf(path)
    if (own === undefined) continue
    const allowedGroups = importsByGroup[own.group]
    if (allowedGroups === undefined || own.name === '') {
      violations.push(`${path} is in no feature of a known group`)
      continue
    }
    for (const { file = '' } of list) {
      const other = featureOf(file)
      if (other === undefined) continue
      if (other.group !== own.group && !allowedGroups.includes(other.group)) {
        violations.push(`${path} imports ${file}: ${own.group} may not import ${other.group}`)
      } else if (other.name !== own.name && !mayDependOn(own.name, other.name)) {
        violations.push(`${path} imports ${file}: ${own.name} does not need ${other.name}`)
      }
    }
  }
  return violations
}

function mayDependOn(ownFeature: string, otherFeature: string): boolean {
  return featureDependencies.some(
    ({ feature, of }) =>
      feature.split(' ').includes(ownFeature) && of.split(' ').includes(otherFeature),
  )
}

function findCycles(imports: ReadonlyMap<string, Import[]>): string[] {
  const violations: string[] = []
  const finishedPaths = new Set<string>()
  const walk = (path: string, trail: readonly string[]): void => {
    const trailIndex = trail.indexOf(path)
    if (trailIndex !== -1) {
      violations.push(`a circle: ${[...trail.slice(trailIndex), path].join(' -> ')}`)
      return
    }
    if (finishedPaths.has(path)) return
    for (const { file } of imports.get(path) ?? []) {
      if (file !== undefined) walk(file, [...trail, path])
    }
    finishedPaths.add(path)
  }
  for (const path of imports.keys()) walk(path, [])
  return violations
}

/** Reports forbidden modules that a kid loads at run time, with the import chain. */
function kidViolations(imports: ReadonlyMap<string, Import[]>): string[] {
  const violations: string[] = []
  const visitedPaths = new Set<string>()
  const walk = (path: string, trail: string): void => {
    if (visitedPaths.has(path)) return
    visitedPaths.add(path)
    for (const { file, module, atRunTime } of imports.get(path) ?? []) {
      if (!atRunTime) continue
      const target = file ?? module
      if (forbiddenInKids.some((name) => target === name || target.startsWith(name))) {
        violations.push(`a kid loads ${target}: ${trail} -> ${target}`)
      }
      if (file !== undefined) walk(file, `${trail} -> ${file}`)
    }
  }
  for (const entry of kidEntries) walk(entry, entry)
  return violations
}

/** The code that must be pure: the parent's core, and the kid's slot scheduler and drain rules. */
const purePaths = /^(core|kid\/runtime\/scheduler|kid\/lifecycle\/drain-rules)\//

function purityViolations(files: SourceFiles, imports: ReadonlyMap<string, Import[]>): string[] {
  const violations: string[] = []
  for (const [path, list] of imports) {
    if (!purePaths.test(path)) continue
    for (const { file, module } of list) {
      if (file === undefined) violations.push(`${path} imports ${module}: the core has only itself`)
    }
    const visit = (node: ts.Node): void => {
      // Only references to the global count, not our own declarations or properties of the same
      // name.
      const isName = (node.parent as { name?: ts.Node }).name === node
      if (ts.isIdentifier(node) && impureGlobals.has(node.text) && !isName) {
        violations.push(`${path} uses ${node.text}: the core is told all it needs`)
      }
      if (ts.isPropertyAccessExpression(node) && node.getText() === 'Math.random') {
        violations.push(`${path} uses Math.random: the core never guesses`)
      }
      ts.forEachChild(node, visit)
    }
    ts.forEachChild(parse(path, files.get(path) ?? ''), visit)
  }
  return violations
}

/** The only file that may load the lab's addon. */
const labAddonWrapper = 'tools/herd/lab/syscalls.ts'

function addonViolations(imports: ReadonlyMap<string, Import[]>): string[] {
  const violations: string[] = []
  for (const [path, list] of imports) {
    // Features and tools with their own system calls have a `system` folder too.
    if (/(^|\/)system\//.test(path)) continue
    for (const { file, module } of list) {
      if (file === 'system/binding.ts' || /\.node$|(^|\/)native\//.test(module)) {
        violations.push(`${path} imports ${module}: src/system is the only door to the addon`)
      }
      if (file === 'system/addon.ts' && path !== labAddonWrapper) {
        violations.push(
          `${path} imports ${module}: ${labAddonWrapper} is the only door to the lab's addon`,
        )
      }
    }
  }
  return violations
}

/** They spell a path in /proc only to recognize it. */
const procPathComparers = ['kid/main.ts', 'options/definitions/log-files.ts']

/** Finds strings that are paths in /proc. A sentence that mentions one has spaces. */
function procViolations(files: SourceFiles): string[] {
  const violations: string[] = []
  for (const [path, text] of files) {
    if (!path.endsWith('.ts') || partOf(path) === 'system' || !text.includes('/proc')) continue
    if (procPathComparers.includes(path)) continue
    const visit = (node: ts.Node): void => {
      const isString = ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)
      if (isString && /^\/proc(\/\S*)?$/.test(node.text)) {
        violations.push(`${path} uses ${node.text}: only src/system reads /proc`)
      }
      ts.forEachChild(node, visit)
    }
    visit(parse(path, text))
  }
  return violations
}

function textViolations(files: SourceFiles): string[] {
  const violations: string[] = []
  for (const [path, text] of files) {
    const opening = /\.[ch]$/.test(path)
      ? /^\/\*(\n \*)? \S/
      : /^(#!.*\n)?(\/\*\* .+ \*\/|\/\*\*\n \* .+|\/\/ .+)\n/
    if (!opening.test(text)) {
      violations.push(`${path} does not open with a line that says what it is`)
    }
    if (wholeMessage.test(text)) {
      violations.push(
        `${path} puts a whole message into a sentence: firstLineOfError() takes its first line`,
      )
    }
    if (/\b_handle\b/.test(text) && !usersOfSocketHandle.has(path))
      violations.push(`${path} reaches for Node's private _handle`)
    const word = forbiddenWords.exec(text)
    if (word !== null) violations.push(`${path} contains ${JSON.stringify(word[0])}`)
  }
  return violations
}

/** Ways to connect modules that a reader cannot follow, and what each of them looks like. */
const hiddenWiring: readonly [sentence: string, pattern: RegExp, where: RegExp][] = [
  ['augments another module', /^declare module '\./m, /^/],
  [
    'runs a module only for its side effects',
    /^import '(?!.*\/unbundled\.js)/m,
    /^(features|cli)\//,
  ],
  // The `Server` that an app's kids patch is that of node:net.
  [
    'patches a prototype of ours',
    /(set|Propert(y|ies))\((Server|KidHandle)\.prototype/,
    /^(?!features\/serving\/apps\/kid\/)/,
  ],
  [
    "imports the parent's raw state instead of its view",
    /^import [^']*\b(State|Kid|ListenerState|Parent)\b[^']*'[./]*(core|parent)\//m,
    /^features\//,
  ],
]

function wiringViolations(files: SourceFiles): string[] {
  return [...files].flatMap(([path, text]) =>
    hiddenWiring
      .filter(([, pattern, where]) => where.test(path) && pattern.test(text))
      .map(([sentence]) => `${path} ${sentence}`),
  )
}

function readSource(): SourceFiles {
  const root = fileURLToPath(new URL('../../src', import.meta.url))
  const files = new Map<string, string>()
  for (const entry of readdirSync(root, { recursive: true, encoding: 'utf8' }).sort()) {
    if (entry.includes('native/build/') || !/\.(ts|c|h)$/.test(entry)) continue
    files.set(entry, readFileSync(join(root, entry), 'utf8'))
  }
  return files
}

t.test('architecture: the source code violates no rule', async (t) => {
  const files = readSource()
  for (const entry of kidEntries) t.ok(files.has(entry), 'the kid entry point exists')
  t.ok(files.size > 40, `${files.size} files were read`)
  t.strictSame(findViolations(files), [])
})

t.test('architecture: unit and integration tests share helpers only through support', async (t) => {
  const root = fileURLToPath(new URL('..', import.meta.url))
  const foreignImports = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((path) => /^(unit|integration|support)\/.*\.ts$/.test(path))
    .filter((path) =>
      /from '(\.\.\/)+(unit|integration)\//.test(readFileSync(join(root, path), 'utf8')),
    )
  t.strictSame(foreignImports, [])
})

t.test('architecture: there are at most 14 hooks, and each has at least two users', async (t) => {
  const files = readSource()
  const hooksPath = 'parent/loop/features.ts'
  const declaration = parse(hooksPath, files.get(hooksPath) ?? '').statements.find(
    (node) => ts.isInterfaceDeclaration(node) && node.name.text === 'ParentFeature',
  ) as ts.InterfaceDeclaration
  const hooks = ['createKidResource', ...declaration.members.map(({ name }) => name?.getText())]
  t.ok(hooks.length <= 14, `${hooks.length} hooks`)
  const features = [...files].filter(([, text]) => /\bParentFeature\b/.test(text))
  for (const hook of hooks) {
    const definition = new RegExp(`^ +(async |readonly )?${hook}[(:,]|\\{ ${hook}: `, 'm')
    const users = features.filter(([path, text]) => featureOf(path) && definition.test(text))
    t.ok(users.length >= 2, `${hook} has ${users.length} users`)
  }
})

t.test(
  'architecture: only start-process.ts spawns processes, so spawn errors are handled',
  async (t) => {
    const spawnModule = 'system/processes/start-process.ts'
    for (const [path, text] of readSource()) {
      if (path === spawnModule || path.startsWith('tools/')) continue
      t.notMatch(
        text,
        /\b(spawn|fork)\b[^\n]*'node:child_process'/,
        `${path} does not import spawn or fork`,
      )
    }
  },
)

/** The files outside of src/options that could tell whether the user has set an option. */
function listReadersOfGiven(files: SourceFiles): string[] {
  const namesGiven = (node: ts.Node): boolean =>
    ((ts.isIdentifier(node) || ts.isStringLiteral(node)) &&
      /^(given$|hasExplicit)/.test(node.text)) ||
    ts.forEachChild(node, namesGiven) === true
  return [...files]
    .filter(([path]) => path.endsWith('.ts') && !path.startsWith('options/'))
    .filter(([path, text]) => /given|hasExplicit/.test(text) && namesGiven(parse(path, text)))
    .map(([path]) => path)
}

t.test('architecture: only src/options asks whether the user has set an option', async (t) => {
  t.strictSame(listReadersOfGiven(readSource()), [], 'all other code reads a policy')
  const samples = new Map([
    ['member.ts', "options.given.includes('slots')"],
    ['binding.ts', 'const { given: names } = options'],
    ['key.ts', "options['given']"],
    ['flag.ts', 'settings.hasExplicitSlots'],
    ['prose.ts', "// As given.\nlog('given up')"],
    ['options/own.ts', 'options.given'],
  ])
  t.strictSame(listReadersOfGiven(samples), ['member.ts', 'binding.ts', 'key.ts', 'flag.ts'])
})

t.test('architecture: only kids map shared memory, never the parent', async (t) => {
  // A kid could change mapped memory between two reads, or truncate its file to cause a SIGBUS.
  const mappingFiles = [
    'system/descriptors.ts',
    'features/monitoring/scoreboard/in-kids.ts',
    'features/serving/sticky/kid/sessions.ts',
  ]
  const otherFiles = [...readSource()]
    .filter(([, text]) => /\bmapFile\b|\bbinding\.map\b|new SharedArrayBuffer/.test(text))
    .map(([path]) => path)
    .filter((path) => !mappingFiles.includes(path) && !path.startsWith('tools/herd/'))
  t.strictSame(otherFiles, [])
})

t.test('architecture: no signals by pid, and no signal handlers in C', async (t) => {
  // A program's group is signalled by the number of its first, before that is reaped; the lab
  // measures itself. 0 stands for a kid's own group. The group of a unit outlives its first
  // process.
  const exemptPattern =
    /^(tools\/herd\/|(parent\/kids\/process-tree|features\/serving\/handlers\/command\/program|features\/serving\/apps\/unit\/parent\/worker-process)\.ts$)/
  for (const [path, text] of readSource()) {
    if (exemptPattern.test(path)) continue
    t.notMatch(
      text,
      /(^|[^#\w])process\.kill\((?!0,)/,
      `${path} sends signals only through a ChildProcess`,
    )
    // Few calls are async-signal-safe, so leave signal handlers to Node.js, whose handlers only
    // record the signal. The one in inspector.c forwards to one of those, and the one in stack.c
    // only posts a semaphore.
    if (!path.endsWith('.ts') && !/^native\/(inspector|stack)\.c$/.test(path))
      t.notMatch(text, /\b(signal|sigaction)\(/, path)
  }
})

/** The calls of a method `kill`, except that of the global `process`, each with its function. */
function listKillCalls(files: SourceFiles): string[] {
  const calls: string[] = []
  for (const [path, text] of files) {
    if (!path.endsWith('.ts') || !text.includes('.kill')) continue
    const visit = (node: ts.Node, owner: string): void => {
      if (ts.isCallExpression(node) && ts.isPropertyAccessExpression(node.expression)) {
        const { expression: receiver, name } = node.expression
        const isGlobal = ts.isIdentifier(receiver) && receiver.text === 'process'
        if (name.text === 'kill' && !isGlobal) calls.push(`${path} ${owner}`.trim())
      }
      const name = ts.isFunctionDeclaration(node) ? node.name?.text : undefined
      ts.forEachChild(node, (child) => visit(child, name ?? owner))
    }
    visit(parse(path, text), '')
  }
  return calls
}

t.test("architecture: only signalProcess calls a child's kill, which needs a pid", async (t) => {
  t.strictSame(listKillCalls(readSource()), ['system/processes/start-process.ts signalProcess'])
  const samples = new Map([
    ['optional.ts', 'function stop() { child?.kill() }'],
    ['worker.ts', 'worker.process.kill()'],
    ['own.ts', 'process.kill(0)'],
  ])
  t.strictSame(listKillCalls(samples), ['optional.ts stop', 'worker.ts'])
})

t.test('architecture: the map in design.md has the folders of src, in import order', async (t) => {
  const page = readFileSync(new URL('../../docs/dev/design.md', import.meta.url), 'utf8')
  const [, map = ''] = /^```text\nsrc\/\n(.*?)^```$/ms.exec(page) ?? []
  const partNames: string[] = []
  const mappedByFolder = new Map([['', partNames]])
  for (const [, indent, name = ''] of map.matchAll(/^( +)([\w-]+)\//gm)) {
    const folder = indent === '  ' ? '' : (partNames.at(-1) as string)
    if (folder === '') partNames.push(name)
    else mappedByFolder.set(folder, [...(mappedByFolder.get(folder) ?? []), name])
  }
  for (const [folder, names] of mappedByFolder) {
    const entries = readdirSync(new URL(`../../src/${folder}`, import.meta.url), {
      withFileTypes: true,
    })
    const actualNames = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name)
    t.strictSame([...names].sort(), actualNames.sort(), `src/${folder}`)
  }
  const ranks = partNames.flatMap((name) => rankByPart[name] ?? [])
  t.strictSame(
    ranks,
    [...ranks].sort((a, b) => b - a),
    'each part is above those that it imports',
  )
})

/**
 * A fake source tree with one violation of each kind. Files without a header comment get one below.
 */
const fakeSourceTree: Readonly<Record<string, string>> = {
  // Upward or sideways imports, in each syntax.
  'core/up.ts': "import { b } from '../parent/up.js'",
  'parent/up.ts': "import type { C } from '../kid/across.js'",
  'kid/across.ts': "export * from '../system/up.js'",
  'system/up.ts': "export const e = () => import('../cli/e.js')",
  'cli/e.ts': '',
  'protocol/up.ts': "import '../core/pure.js'",
  'odds/a.ts': "import './gone.js'",
  // Features: between groups, within a group, and outside of any.
  'features/monitoring/scoreboard/a.ts': "import type { A } from '../../serving/http/a.js'",
  'features/serving/http/a.ts': "import type { B } from '../../monitoring/logs/b.js'",
  'features/monitoring/logs/b.ts': "import type { C } from '../stacks/c.js'",
  'features/monitoring/stacks/c.ts': '',
  'features/threads/kid/a.ts': '',
  'features/serving/a.ts': '',
  // An import cycle through type imports.
  'core/a.ts': "import { b } from './b.js'",
  'core/b.ts': "import type { C } from './c.js'",
  'core/c.ts': "export type { A } from './a.js'",
  // Modules that a kid loads at run time, directly or not. Type-only imports do not count.
  'kid/main.ts':
    "import { a } from '../system/far.js'\nimport type { O } from '../options/parse.js'\ncreateRequire(import.meta.url)('commander')",
  'system/far.ts':
    "import { type E } from '../common/errors.js'\nconst load = require('commander')",
  'common/errors.ts': "import 'zod'",
  'options/parse.ts': '',
  // Impure core files, and a pure one.
  'core/looks.ts':
    "import { EventEmitter } from 'node:events'\nexport const now = Date.now() + Math.random()",
  'core/pure.ts':
    '// Date is only spoken of\nexport const b = (kid: { process: 1 }) => kid.process',
  'core/pid.ts': 'export const c = (pid = process.pid) => pid',
  // Direct access to the addons, and to Node's private _handle.
  'system/binding.ts': "require('native/preforkd.node')",
  'system/addon.ts': '',
  'tools/herd/lab/syscalls.ts': "import { loadAddon } from '../../../system/addon.js'",
  'tools/a.ts': "import { loadAddon } from '../system/addon.js'",
  'parent/a.ts': "import { binding } from '../system/binding.js'",
  'kid/b.ts': "const addon = require('native/preforkd.node')\nsocket._handle.fd",
  // Paths in /proc, and a sentence about one.
  'cli/proc.ts': `read('/proc', \`/proc/\${pid}/cwd\`, '/proc/meminfo is missing')`,
  'system/proc.ts': "read('/proc/meminfo')",
  // Error messages that could span several log lines.
  'parent/c.ts': `log.error(\`no reload: \${error.message}\`)`,
  'parent/d.ts': 'log.error((error as Error).message)',
  'parent/e.ts': `log.error(\`no reload: \${firstLineOfError(error)}\`)`,
  // Hidden wiring.
  'features/admin/merges.ts': "declare module '../../options/parse.js' {}",
  'features/admin/loads.ts': "import './merges.js'",
  'features/admin/patches.ts': "Reflect.set(Server.prototype, 'send', send)",
  'features/admin/reads.ts': "import type { State } from '../../core/pure.js'",
  // Header comments and forbidden words.
  'common/package.ts': 'export const a = 1\n',
  'index.ts': '/** Made for the Helpers. */\n',
  'cli/main.ts': '#!/usr/bin/env node\n/** Not in a worker thread. */\n',
}

t.test(
  'architecture: the checks find each kind of violation, without false positives',
  async (t) => {
    const hasFirstLine = /^(#|\/\*\*|export const a = 1)/
    const files = Object.entries(fakeSourceTree).map(
      ([path, text]) =>
        [path, hasFirstLine.test(text) ? text : `/** What it is. */\n${text}\n`] as const,
    )
    const wholeMessage =
      'puts a whole message into a sentence: firstLineOfError() takes its first line'
    t.strictSame(findViolations(new Map(files)).sort(), [
      'a circle: core/a.ts -> core/b.ts -> core/c.ts -> core/a.ts',
      'a kid loads commander: kid/main.ts -> commander',
      'a kid loads commander: kid/main.ts -> system/far.ts -> commander',
      'a kid loads zod: kid/main.ts -> system/far.ts -> common/errors.ts -> zod',
      'cli/proc.ts uses /proc/: only src/system reads /proc',
      'cli/proc.ts uses /proc: only src/system reads /proc',
      'common/package.ts does not open with a line that says what it is',
      'core/looks.ts imports node:events: the core has only itself',
      'core/looks.ts uses Date: the core is told all it needs',
      'core/looks.ts uses Math.random: the core never guesses',
      'core/pid.ts uses process: the core is told all it needs',
      'core/up.ts imports parent/up.ts: core is not above parent',
      'features/admin/loads.ts runs a module only for its side effects',
      'features/admin/merges.ts augments another module',
      'features/admin/patches.ts patches a prototype of ours',
      "features/admin/reads.ts imports the parent's raw state instead of its view",
      'features/monitoring/logs/b.ts imports features/monitoring/stacks/c.ts: logs does not need stacks',
      'features/serving/a.ts is in no feature of a known group',
      'features/serving/http/a.ts imports features/monitoring/logs/b.ts: serving may not import monitoring',
      'features/threads/kid/a.ts is in no feature of a known group',
      'index.ts contains "Helpers"',
      'kid/b.ts imports native/preforkd.node: src/system is the only door to the addon',
      "kid/b.ts reaches for Node's private _handle",
      'odds/a.ts imports ./gone.js, which is not in src',
      'odds/a.ts is in no part that this test knows',
      'parent/a.ts imports ../system/binding.js: src/system is the only door to the addon',
      `parent/c.ts ${wholeMessage}`,
      `parent/d.ts ${wholeMessage}`,
      'parent/up.ts imports kid/across.ts: parent is not above kid',
      'protocol/up.ts imports core/pure.ts: protocol is not above core',
      'system/up.ts imports cli/e.ts: system is not above cli',
      "tools/a.ts imports ../system/addon.js: tools/herd/lab/syscalls.ts is the only door to the lab's addon",
    ])
  },
)
