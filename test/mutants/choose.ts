/** Picks mutations at random from a seed, and skips those that do not compile. */

import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path/posix'
import ts from 'typescript'
import { randomFrom, shuffle } from '../../src/tools/herd/statistics/random.js'
import { type Break, breaksOf, broken } from './breaks.js'

export interface Chosen extends Break {
  readonly file: string
  readonly line: number
  /** The original source text. */
  readonly before: string
}

/** Mutations are taken from these areas in rotation. */
const parts = [
  /^src\/core\//,
  /^src\/features\//,
  /^src\/kid\//,
  /^src\/features\//,
  /^src\/parent\//,
  /^src\/(protocol|system)\//,
]

/** Returns a function that checks whether a file still compiles with different content. */
function compiler(): (file: string, text: string) => boolean {
  const { config } = ts.readConfigFile('tsconfig.json', ts.sys.readFile)
  const whole = { ...config, include: ['src'] }
  const { options, fileNames } = ts.parseJsonConfigFileContent(whole, ts.sys, process.cwd())
  const host = ts.createCompilerHost(options)
  const read = host.getSourceFile
  const known = new Map<string, ts.SourceFile | undefined>()
  let program: ts.Program | undefined
  return (file, text) => {
    const changed = resolve(file)
    host.getSourceFile = (name, how) => {
      if (name === changed) return ts.createSourceFile(name, text, how)
      if (!known.has(name)) known.set(name, read(name, how))
      return known.get(name)
    }
    program = ts.createProgram(fileNames, options, host, program)
    const source = program.getSourceFile(changed)
    const errors = [program.getSyntacticDiagnostics(source), program.getSemanticDiagnostics(source)]
    return errors.flat().length === 0
  }
}

/** Picks `count` mutations in files whose path starts with `only`, at most one per file. */
export function choose(seed: number, count: number, only: string): Chosen[] {
  const random = randomFrom(seed)
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' })
    .map((file) => join('src', file))
    .filter((file) => file.endsWith('.ts') && file.startsWith(only))
    .sort()
  const compiles = compiler()
  const left = parts.map((part) =>
    shuffle(
      files.filter((file) => part.test(file)),
      random,
    ),
  )
  const chosen: Chosen[] = []
  for (let turn = 0; chosen.length < count && left.some((files) => files.length > 0); turn++) {
    const file = left[turn % left.length]?.pop()
    if (file === undefined) continue
    const source = readFileSync(file, 'utf8')
    const one = shuffle(breaksOf(source), random).find((each) =>
      compiles(file, broken(source, each)),
    )
    if (one === undefined) continue
    const line = source.slice(0, one.start).split('\n').length
    chosen.push({ ...one, file, line, before: source.slice(one.start, one.end) })
  }
  return chosen
}
