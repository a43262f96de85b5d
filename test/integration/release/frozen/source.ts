/**
 * Finds the keys that leave the process, with the type checker. It recognizes them by their use, so
 * it does not depend on the names of internal files, types or variables.
 */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { currentCheckout } from '../releases.js'
import { firstWordsOf, withAndWithoutColon } from '../surface/log-lines.js'
import { boundaries } from './boundaries.js'

const src = join(currentCheckout, 'src')

/** Lists JSON keys, log fields, routes, metrics and what passes between releases. */
export function listKeysInSource(): string[] {
  const files = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !file.startsWith('features/admin/browser/'))
    .map((file) => join(src, file))
  const { config } = ts.readConfigFile(join(currentCheckout, 'tsconfig.json'), ts.sys.readFile)
  const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, currentCheckout)
  const program = ts.createProgram(files, {
    ...options,
    configFilePath: join(currentCheckout, 'tsconfig.json'),
  })
  const keys = new KeyCollector(program.getTypeChecker())
  const sources = program.getSourceFiles().filter(({ fileName }) => fileName.startsWith(`${src}/`))
  keys.addBoundaries(sources)
  for (const source of sources) keys.addUses(source)
  return [...keys.lines]
}

class KeyCollector {
  readonly lines = new Set<string>()
  readonly #checker: ts.TypeChecker
  readonly #visited = new Map<string, Set<ts.Type>>()

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker
  }

  addBoundaries(sources: readonly ts.SourceFile[]): void {
    const checker = this.#checker
    const exportedSymbols = sources.flatMap((source) => {
      const module = checker.getSymbolAtLocation(source)
      return module === undefined ? [] : checker.getExportsOfModule(module)
    })
    const findTypes = (path: string) => {
      const [name, member] = path.split('.')
      const types = exportedSymbols
        .filter((symbol) => symbol.name === name && !(symbol.flags & ts.SymbolFlags.Alias))
        .flatMap((symbol) =>
          symbol.flags & ts.SymbolFlags.Function
            ? checker
                .getTypeOfSymbol(symbol)
                .getCallSignatures()
                .map((call) => call.getReturnType())
            : checker.getDeclaredTypeOfSymbol(symbol),
        )
      if (member === undefined) return types
      const members = types.flatMap((type) => type.getProperty(member) ?? [])
      return members.map((symbol) => checker.getTypeOfSymbol(symbol))
    }
    for (const [label, paths] of Object.entries(boundaries)) {
      for (const path of paths) {
        const [type, ...others] = findTypes(path)
        if (type === undefined || others.length > 0)
          throw new Error(`exactly one file in src must export ${path}`)
        this.#addType(label, '', type)
      }
    }
  }

  addUses(node: ts.Node): void {
    if (ts.isCallExpression(node)) this.#addCall(node)
    if (ts.isArrayLiteralExpression(node)) this.#addTuple(node)
    if (ts.isPropertyAssignment(node) && /^'\//.test(node.name.getText())) {
      const route = `route ${node.name.getText().slice(1, -1)}`
      this.lines.add(route)
      this.#addBodies(route, node.initializer)
    }
    ts.forEachChild(node, (child) => this.addUses(child))
  }

  #addCall({ expression, arguments: [first, second, third] }: ts.CallExpression): void {
    if (first === undefined) return
    const callee = expression.getText()
    if (callee === 'JSON.stringify') this.#addValue('JSON', first)
    if (second === undefined) return
    if (this.#isLogFunction(expression)) this.#addLogLine(first, second)
    else if (callee === 'logError' && third !== undefined) this.#addErrorLine(third)
    else if (/^'[a-z]\w*'$/.test(first.getText()) && this.#takesAnyObject(second)) {
      this.#addValue(`streamed event ${first.getText()}`, second)
    }
  }

  /** A log line that is built far from the logger, or a row in the table of metrics. */
  #addTuple({ elements }: ts.ArrayLiteralExpression): void {
    const [first, second, third] = elements
    if (first === undefined || second === undefined || third === undefined) return
    if (/^'(counter|gauge|histogram)'$/.test(first.getText()) && elements.length > 3) {
      // The third element is the help text, unless this is the list of metric types.
      const [type, name] = [first, second].map((each) => each.getText().slice(1, -1))
      if (third.getText().includes(' ')) this.lines.add(`metric ${name}: ${type}`)
    } else if (elements.length === 3 && this.#takesLogFields(second))
      this.#addLogLine(second, third)
  }

  #addLogLine(fields: ts.Expression, message: ts.Expression): void {
    const beginnings = firstWordsOf(message).flatMap(withAndWithoutColon)
    for (const words of beginnings.length > 0 ? beginnings : ['...']) {
      this.#addValue(`log fields of "${words}"`, fields)
    }
  }

  /** `logError()` logs its message with the field `err`. */
  #addErrorLine(message: ts.Expression): void {
    for (const words of firstWordsOf(message)) {
      this.lines.add(`log fields of "${words}" { err }`)
    }
  }

  /** A route hands its response body to something that takes any object. */
  #addBodies(route: string, node: ts.Node): void {
    if (ts.isExpression(node) && this.#takesAnyObject(node))
      this.#addValue(route, node, 'admin JSON')
    else ts.forEachChild(node, (child) => this.#addBodies(route, child))
  }

  #isLogFunction(callee: ts.Expression): boolean {
    if (!ts.isPropertyAccessExpression(callee) && !ts.isElementAccessExpression(callee))
      return false
    const { symbol, aliasSymbol } = this.#checker.getTypeAtLocation(callee).getNonNullableType()
    return symbol?.name === 'LogFn' || aliasSymbol?.name === 'LogMethod'
  }

  /** The record of a kid's output is any object. */
  #takesLogFields(node: ts.Expression): boolean {
    const typeName = this.#checker.getContextualType(node)?.symbol?.name
    return typeName === 'LogFields' || this.#takesAnyObject(node)
  }

  #takesAnyObject(node: ts.Expression): boolean {
    const contextualType = this.#checker.getContextualType(node)
    return (
      contextualType !== undefined &&
      variantsOf(contextualType).some(({ flags }) => flags & ts.TypeFlags.NonPrimitive)
    )
  }

  #addValue(group: string, value: ts.Expression, nestedGroup = group): void {
    const type = this.#checker.getTypeAtLocation(value)
    if (!variantsOf(type).some((variant) => variant.isStringLiteral()))
      this.#addType(group, '', type, nestedGroup)
  }

  /**
   * Adds a line for each object type that `type` contains, and for each union of string literals. A
   * line is labelled by the key that leads to it, because the names of internal types may change.
   */
  #addType(group: string, key: string, type: ts.Type, nestedGroup = group): void {
    const checker = this.#checker
    const label = `${group} ${key}`.trim()
    const visited = this.#visited.get(label) ?? new Set()
    if (visited.has(type)) return
    this.#visited.set(label, visited.add(type))
    const addWords = (words: string[]) => {
      if (words.length > 0) this.lines.add(`${label} { ${words.sort().join(', ')} }`)
    }
    const variants = variantsOf(type)
    const strings = variants.flatMap((each) => (each.isStringLiteral() ? [`'${each.value}'`] : []))
    // Signal names belong to Node.js.
    addWords(strings.filter((word) => !word.startsWith("'SIG")))
    for (const variant of variants) {
      if (!isObject(variant)) continue
      for (const innerType of this.#containedTypes(variant))
        this.#addType(group, key, innerType, nestedGroup)
      if (checker.isArrayLikeType(variant)) continue
      const members = variant.getProperties().filter(isVisible)
      addWords(members.map(({ name }) => name))
      for (const member of members) {
        this.#addType(nestedGroup, member.name, checker.getTypeOfSymbol(member))
      }
    }
  }

  /** The elements of arrays, promises and records, and the parameters and results of functions. */
  #containedTypes(type: ts.Type): ts.Type[] {
    const checker = this.#checker
    const isForeign = type.symbol?.declarations?.some(isInPackage) ?? checker.isTupleType(type)
    const isReference = (type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference
    if (isForeign && isReference) return [...checker.getTypeArguments(type as ts.TypeReference)]
    const signatures = [...type.getCallSignatures(), ...type.getConstructSignatures()]
    return [
      ...checker.getIndexInfosOfType(type).map((index) => index.type),
      ...signatures
        .filter(
          ({ declaration }) => declaration && !isInPackage(declaration) && !isHidden(declaration),
        )
        .flatMap((signature) => [
          ...signature.parameters.map((parameter) => checker.getTypeOfSymbol(parameter)),
          signature.getReturnType(),
        ]),
    ]
  }
}

/** False for a branded number, whose brand exists only in the type. */
function isObject(type: ts.Type): boolean {
  return type.isIntersection() ? type.types.every(isObject) : (type.flags & ts.TypeFlags.Object) > 0
}

function variantsOf(type: ts.Type): readonly ts.Type[] {
  return type.isUnion() ? type.types : [type]
}

/** Whether a member is declared by preforkd, and is neither private, internal nor a symbol. */
function isVisible({ name, declarations = [], flags }: ts.Symbol): boolean {
  if (/^(#|__)/.test(name) || flags & ts.SymbolFlags.Prototype) return false
  return !declarations.some((each) => isInPackage(each) || isHidden(each))
}

function isInPackage(node: ts.Node): boolean {
  return node.getSourceFile().fileName.includes('/node_modules/')
}

function isHidden(declaration: ts.Declaration): boolean {
  if (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) return true
  return ts.getJSDocTags(declaration).some(({ tagName }) => tagName.text === 'internal')
}
