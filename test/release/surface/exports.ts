/**
 * Lists what programs can import from a built checkout: values with their kind, and types with
 * their members.
 */

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import ts from 'typescript'

interface ExportEntry {
  readonly types: string
  readonly default: string
}

/** Lists the exports of each entry point. */
export async function listExports(folder: string): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const exportLines: string[] = []
  const typed = new Map<string, string>()
  for (const [path, entry] of Object.entries<ExportEntry | string>(exports)) {
    const name = `preforkd${path.slice(1)}`
    if (typeof entry === 'string') {
      exportLines.push(`file ${name}`)
      continue
    }
    typed.set(join(folder, entry.types), name)
    const module = await import(pathToFileURL(join(folder, entry.default)).href)
    for (const [exported, value] of Object.entries(module)) {
      exportLines.push(`export ${name} ${exported}: ${kindOf(value)}`)
    }
  }
  return [...exportLines, ...listTypes(typed)]
}

function kindOf(value: unknown): string {
  if (typeof value !== 'function') return typeof value
  return /^class\b/.test(Function.prototype.toString.call(value)) ? 'class' : 'function'
}

/** Lists the types that declaration files export. */
function listTypes(files: ReadonlyMap<string, string>): string[] {
  const options = { strict: true, lib: ['lib.es2022.d.ts'], types: [] }
  const host = ts.createCompilerHost(options)
  // Skip the types of Node.js and other packages, which would take most of the time. Unions with
  // them therefore show no members.
  host.resolveModuleNameLiterals = (names, from) =>
    names.map(({ text }) => {
      const resolvedFileName = join(dirname(from), text.replace(/\.js$/, '.d.ts'))
      const extension = ts.Extension.Dts
      return { resolvedModule: text.startsWith('.') ? { resolvedFileName, extension } : undefined }
    })
  const program = ts.createProgram([...files.keys()], options, host)
  const checker = program.getTypeChecker()
  return [...files].flatMap(([file, entry]) => {
    const source = program.getSourceFile(file)
    const module = source && checker.getSymbolAtLocation(source)
    if (module === undefined) throw new Error(`${file} exports nothing`)
    return checker.getExportsOfModule(module).flatMap((exported) => {
      const symbol =
        exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      if (!(symbol.flags & ts.SymbolFlags.Type)) return []
      const name = `type ${entry} ${exported.name}`
      const members = listMembers(checker, checker.getDeclaredTypeOfSymbol(symbol))
      return [name, ...members.map((member) => `${name}${member}`)]
    })
  })
}

/**
 * The properties of one of our types, and its string literal values. A question mark marks an
 * optional property. An event is a property with a tuple of arguments, so the properties of its
 * payload are listed too.
 */
function listMembers(checker: ts.TypeChecker, type: ts.Type): string[] {
  if (type.isUnion()) return type.types.flatMap((each) => listMembers(checker, each))
  if (type.isStringLiteral()) return [` = ${type.value}`]
  if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return []
  return checker
    .getPropertiesOfType(type)
    .filter(isOwnProperty)
    .flatMap((property) => {
      const name = `.${property.name}${property.flags & ts.SymbolFlags.Optional ? '?' : ''}`
      const propertyType = checker.getTypeOfSymbol(property)
      if (!checker.isTupleType(propertyType)) return [name]
      const [first] = checker.getTypeArguments(propertyType as ts.TypeReference)
      const members = first === undefined ? [] : listMembers(checker, first)
      return [name, ...members.map((member) => `${name}${member}`)]
    })
}

/** Whether a property is declared by preforkd, and not by Node.js or the language. */
function isOwnProperty({ name, declarations = [] }: ts.Symbol): boolean {
  if (name.startsWith('__') || name === '#private') return false
  return declarations.every((each) => !each.getSourceFile().fileName.includes('/node_modules/'))
}
