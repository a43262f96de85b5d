/** Picks mutations at random from a seed, and skips those that do not compile. */

import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path/posix'
import ts from 'typescript'
import { seededRandom, shuffle } from '../../../src/tools/herd/statistics/random.js'
import { applyEdit, findMutations, type Mutation } from './mutations.js'

export interface ChosenMutation extends Mutation {
  readonly file: string
  readonly line: number
  /** The original source text. */
  readonly before: string
}

/** Mutations are taken from these areas in rotation. */
const sourceAreas = [
  /^src\/core\//,
  /^src\/features\//,
  /^src\/kid\//,
  /^src\/features\//,
  /^src\/parent\//,
  /^src\/(protocol|system)\//,
]

/** Returns a function that checks whether a file still compiles with a mutation. */
function createCompileCheck(): (mutation: ChosenMutation) => boolean {
  const { config } = ts.readConfigFile('tsconfig.json', ts.sys.readFile)
  const srcConfig = { ...config, include: ['src'] }
  const { options, fileNames } = ts.parseJsonConfigFileContent(srcConfig, ts.sys, process.cwd())
  const host = ts.createCompilerHost(options)
  const getSourceFile = host.getSourceFile
  const sourceCache = new Map<string, ts.SourceFile | undefined>()
  let program: ts.Program | undefined
  return (mutation) => {
    const changedPath = resolve(mutation.file)
    const text = applyEdit(readFileSync(changedPath, 'utf8'), mutation)
    host.getSourceFile = (name, languageVersion) => {
      if (name === changedPath) return ts.createSourceFile(name, text, languageVersion)
      if (!sourceCache.has(name)) sourceCache.set(name, getSourceFile(name, languageVersion))
      return sourceCache.get(name)
    }
    program = ts.createProgram(fileNames, options, host, program)
    const source = program.getSourceFile(changedPath)
    const errors = [program.getSyntacticDiagnostics(source), program.getSemanticDiagnostics(source)]
    return errors.flat().length === 0
  }
}

function findSourceFiles(prefixes: readonly string[]): string[] {
  return readdirSync('src', { recursive: true, encoding: 'utf8' })
    .map((file) => join('src', file))
    .filter((file) => file.endsWith('.ts') && prefixes.some((prefix) => file.startsWith(prefix)))
    .sort()
}

function findMutationsInFile(file: string): ChosenMutation[] {
  const source = readFileSync(file, 'utf8')
  return findMutations(source).map((mutation) => ({
    ...mutation,
    file,
    line: source.slice(0, mutation.start).split('\n').length,
    before: source.slice(mutation.start, mutation.end),
  }))
}

/** Picks `count` of all mutations under the paths of `only`, each with the same chance. */
export function sampleMutations(
  seed: number,
  count: number,
  only: readonly string[],
): ChosenMutation[] {
  const canCompile = createCompileCheck()
  const mutations = findSourceFiles(only).flatMap(findMutationsInFile)
  const sample: ChosenMutation[] = []
  for (const mutation of shuffle(mutations, seededRandom(seed))) {
    if (sample.length < count && canCompile(mutation)) sample.push(mutation)
  }
  return sample
}

/** Picks `count` mutations under the paths of `only`, at most one per file. */
export function chooseMutations(
  seed: number,
  count: number,
  only: readonly string[],
): ChosenMutation[] {
  const random = seededRandom(seed)
  const files = findSourceFiles(only)
  const canCompile = createCompileCheck()
  const remainingFiles = sourceAreas.map((part) =>
    shuffle(
      files.filter((file) => part.test(file)),
      random,
    ),
  )
  const chosenMutations: ChosenMutation[] = []
  for (
    let turn = 0;
    chosenMutations.length < count && remainingFiles.some((files) => files.length > 0);
    turn++
  ) {
    const file = remainingFiles[turn % remainingFiles.length]?.pop()
    if (file === undefined) continue
    const mutation = shuffle(findMutationsInFile(file), random).find(canCompile)
    if (mutation !== undefined) chosenMutations.push(mutation)
  }
  return chosenMutations
}
