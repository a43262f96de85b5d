/**
 * Compares two sets of type declarations by structure, with the TypeScript compiler. The names of
 * types that are not exported, and the files that declare them, do not matter.
 *
 * Assignability would not do: it accepts the removal of an optional member, and rejects a new
 * member of a union of strings.
 */

import { join } from 'node:path'
import ts from 'typescript'
import { currentCheckout } from '../releases.js'

/** An `input` comes from the user's program, so it may accept more types than before. */
type Direction = 'input' | 'output' | 'unknown'

const reversed = { input: 'output', output: 'input', unknown: 'unknown' } as const

/**
 * Lists what has disappeared or changed its type between two declaration files. Each exports one
 * namespace per entry point.
 */
export function findTypeChanges(oldFile: string, newFile: string): string[] {
  const program = ts.createProgram([oldFile, newFile], {
    strict: true,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts'],
    types: ['node'],
    typeRoots: [join(currentCheckout, 'node_modules/@types')],
  })
  const checker = program.getTypeChecker()
  const exportsOf = (module: ts.Symbol, prefix = '') =>
    checker.getExportsOfModule(module).map((symbol) => {
      const isAlias = symbol.flags & ts.SymbolFlags.Alias
      return [prefix + symbol.name, isAlias ? checker.getAliasedSymbol(symbol) : symbol] as const
    })
  const loadExports = (file: string) => {
    const source = program.getSourceFile(file)
    const module = source && checker.getSymbolAtLocation(source)
    if (module === undefined) throw new Error(`${file} exports nothing`)
    // API Extractor's report also shows internal types, without `export`.
    const entries = exportsOf(module).filter(([, { flags }]) => flags & ts.SymbolFlags.Module)
    if (entries.length === 0) throw new Error(`${file} has no entry points`)
    return new Map(entries.flatMap(([name, entry]) => exportsOf(entry, `${name}: `)))
  }
  const [oldExports, newExports] = [loadExports(oldFile), loadExports(newFile)]
  const comparer = new TypeComparer(checker)
  const changes = new Set<string>()
  // Values come first, because their signatures show the direction of the types that they use.
  for (const meaning of [ts.SymbolFlags.Value, ts.SymbolFlags.Type]) {
    for (const [name, before] of oldExports) {
      if (!(before.flags & meaning)) continue
      const after = newExports.get(name)
      const found =
        after === undefined || !(after.flags & meaning)
          ? [' is missing']
          : meaning === ts.SymbolFlags.Value
            ? comparer.compareValues(before, after)
            : comparer.compareDeclaredTypes(before, after)
      for (const change of found) changes.add(name + change)
    }
  }
  return [...changes]
}

/** Each method returns changes as a relative path and a description, such as `.pid is missing`. */
class TypeComparer {
  readonly #checker: ts.TypeChecker
  readonly #results = new Map<ts.Type, Map<ts.Type, Map<Direction, string[]>>>()

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker
  }

  compareValues(before: ts.Symbol, after: ts.Symbol, direction: Direction = 'output'): string[] {
    const checker = this.#checker
    return this.#compare(checker.getTypeOfSymbol(before), checker.getTypeOfSymbol(after), direction)
  }

  compareDeclaredTypes(before: ts.Symbol, after: ts.Symbol): string[] {
    const oldType = this.#checker.getDeclaredTypeOfSymbol(before)
    const newType = this.#checker.getDeclaredTypeOfSymbol(after)
    // A signature that used the old type may name a wider one now.
    const uses = [
      this.#resultsOf(oldType, newType),
      ...(this.#results.get(oldType)?.values() ?? []),
    ]
    const [direction = 'unknown'] = uses.flatMap((results) => [...results.keys()])
    return this.#compare(oldType, newType, direction)
  }

  #resultsOf(before: ts.Type, after: ts.Type): Map<Direction, string[]> {
    const byNewType = this.#results.get(before) ?? new Map()
    const results = byNewType.get(after) ?? new Map()
    this.#results.set(before, byNewType.set(after, results))
    return results
  }

  #compare(before: ts.Type, after: ts.Type, direction: Direction): string[] {
    if (before === after) return []
    const results = this.#resultsOf(before, after)
    if (!results.has(direction)) {
      // The empty result ends the recursion of a type that contains itself.
      results.set(direction, [])
      results.set(direction, this.#compareUnions(before, after, direction))
    }
    return results.get(direction) ?? []
  }

  #compareUnions(before: ts.Type, after: ts.Type, direction: Direction): string[] {
    const checker = this.#checker
    const [oldVariants, newVariants] = [variantsOf(before), variantsOf(after)]
    const changed = () => [
      ` was ${checker.typeToString(before)}, and is ${checker.typeToString(after)}`,
    ]
    const oldKinds = new Set(oldVariants.map((variant) => this.#kindOf(variant)))
    const hasNewKind = newVariants.some((variant) => !oldKinds.has(this.#kindOf(variant)))
    if (hasNewKind && direction !== 'input') return changed()
    const changes = oldVariants.flatMap((variant) => {
      const candidates = newVariants.filter((each) => this.#kindOf(each) === this.#kindOf(variant))
      if (isObject(variant)) {
        // For example, a parameter now takes any Duplex, and not only a Socket.
        const isWidened = (each: ts.Type) =>
          foreignNameOf(each) !== undefined && checker.isTypeAssignableTo(variant, each)
        if (direction === 'input' && candidates.length === 0 && newVariants.some(isWidened))
          return []
        const results = candidates.map((each) => this.#compareObjects(variant, each, direction))
        return closest(results) ?? changed()
      }
      if (variant.flags & ts.TypeFlags.Instantiable) return candidates.length > 0 ? [] : changed()
      // `string` includes every string literal.
      if (newVariants.some((each) => isPrimitiveSubtype(checker, variant, each))) return []
      return variant.isLiteral() && candidates.length > 0
        ? [` = ${checker.typeToString(variant)} is missing`]
        : changed()
    })
    return [...new Set(changes)]
  }

  /** Such as `string`, `null`, `Promise` or, for all of preforkd's own types, `object`. */
  #kindOf(type: ts.Type): string {
    const checker = this.#checker
    if (type.flags & (ts.TypeFlags.TemplateLiteral | ts.TypeFlags.StringLike)) return 'string'
    if (type.flags & ts.TypeFlags.Instantiable) return 'generic'
    if (checker.isTupleType(type)) return 'tuple'
    if (isObject(type)) return foreignNameOf(type) ?? 'object'
    return checker.typeToString(checker.getBaseTypeOfLiteralType(withoutBrand(type)))
  }

  #compareObjects(before: ts.Type, after: ts.Type, direction: Direction): string[] {
    const checker = this.#checker
    if (this.#kindOf(before) !== 'object') {
      const newArguments = typeArgumentsOf(checker, after)
      return typeArgumentsOf(checker, before).flatMap((type, index) => {
        const newType = newArguments[index]
        const path = checker.isArrayType(before) ? '[]' : `[${index}]`
        return at(path, newType ? this.#compare(type, newType, direction) : [' is missing'])
      })
    }
    const indexChanges = checker.getIndexInfosOfType(before).flatMap(({ keyType, type }) => {
      const info = checker.getIndexInfosOfType(after).find((each) => each.keyType === keyType)
      return at('[key]', info ? this.#compare(type, info.type, direction) : [' is missing'])
    })
    const signatureChanges = [ts.SignatureKind.Call, ts.SignatureKind.Construct].flatMap((kind) =>
      checker.getSignaturesOfType(before, kind).flatMap((signature) => {
        const overloads = checker.getSignaturesOfType(after, kind)
        const results = overloads.map((each) => this.#compareCalls(signature, each, direction))
        return closest(results) ?? ['() is missing']
      }),
    )
    return [...this.#compareMembers(before, after, direction), ...indexChanges, ...signatureChanges]
  }

  #compareMembers(before: ts.Type, after: ts.Type, direction: Direction): string[] {
    const [oldMembers, newMembers] = [membersOf(before), membersOf(after)]
    return [...oldMembers].flatMap(([name, member]) => {
      const newMember = newMembers.get(name)
      if (newMember === undefined) return [`.${name} is missing`]
      // What is inherited from Node.js has the type that Node.js gives it.
      if (member.declarations?.some(isInPackage)) return []
      // Programs call the methods of an object such as `kid`, even if they also pass it back.
      const isMethod = member.flags & ts.SymbolFlags.Method
      return at(`.${name}`, this.compareValues(member, newMember, isMethod ? 'output' : direction))
    })
  }

  #compareCalls(before: ts.Signature, after: ts.Signature, direction: Direction): string[] {
    const oldParameters = parametersOf(this.#checker, before)
    const newParameters = parametersOf(this.#checker, after)
    const parameterChanges = oldParameters.flatMap(({ name, type }, index) => {
      const newType = newParameters[index]?.type
      const changes = newType ? this.#compare(type, newType, reversed[direction]) : [' is missing']
      return at(`(${name})`, changes)
    })
    const newRequirements = newParameters
      .slice(oldParameters.length)
      .filter(({ isRequired }) => isRequired)
      .map(({ name }) => `(${name}) is new and required`)
    return [
      ...parameterChanges,
      // A callback is free to ignore a new argument.
      ...(direction === 'input' ? [] : newRequirements),
      ...at('()', this.#compare(before.getReturnType(), after.getReturnType(), direction)),
    ]
  }
}

function at(path: string, changes: readonly string[]): string[] {
  return changes.map((change) => path + change)
}

/** The result with the fewest changes. */
function closest(results: string[][]): string[] | undefined {
  return results.sort((a, b) => a.length - b.length)[0]
}

function variantsOf(type: ts.Type): readonly ts.Type[] {
  return type.isUnion() ? type.types : [type]
}

function isObject(type: ts.Type): boolean {
  return type.isIntersection() ? type.types.every(isObject) : (type.flags & ts.TypeFlags.Object) > 0
}

/** Turns `number & { brand }` into `number`. */
function withoutBrand(type: ts.Type): ts.Type {
  return (type.isIntersection() && type.types.find((each) => !isObject(each))) || type
}

function isPrimitiveSubtype(checker: ts.TypeChecker, type: ts.Type, other: ts.Type): boolean {
  return !isObject(other) && checker.isTypeAssignableTo(withoutBrand(type), withoutBrand(other))
}

/** The name of a class or an interface of the language, of Node.js or of a dependency. */
function foreignNameOf(type: ts.Type): string | undefined {
  const { symbol } = type.isIntersection() ? (type.types[0] as ts.Type) : type
  const isNamed = symbol?.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface)
  return isNamed && symbol.declarations?.some(isInPackage) ? symbol.name : undefined
}

function typeArgumentsOf(checker: ts.TypeChecker, type: ts.Type): readonly ts.Type[] {
  // As in `foreignNameOf`, the first member stands for an intersection.
  if (type.isIntersection()) return typeArgumentsOf(checker, type.types[0] as ts.Type)
  const isReference = (type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference
  return isReference ? checker.getTypeArguments(type as ts.TypeReference) : []
}

/** Spreads a rest parameter that is a tuple, such as `...args: Parameters<Method>`. */
function parametersOf(checker: ts.TypeChecker, signature: ts.Signature) {
  return signature.parameters.flatMap((parameter) => {
    const { name, valueDeclaration } = parameter
    const { questionToken, dotDotDotToken } = valueDeclaration as ts.ParameterDeclaration
    const type = checker.getTypeOfSymbol(parameter)
    if (!dotDotDotToken || !checker.isTupleType(type))
      return { name, type, isRequired: !questionToken && !dotDotDotToken }
    const { minLength } = (type as ts.TupleTypeReference).target
    return typeArgumentsOf(checker, type).map((element, index) => ({
      name: `${name}[${index}]`,
      type: element,
      isRequired: index < minLength,
    }))
  })
}

/** The public members by name. The compiler numbers symbols, as in `__@asyncDispose@27`. */
function membersOf(type: ts.Type): Map<string, ts.Symbol> {
  const isPublic = ({ name, valueDeclaration }: ts.Symbol) =>
    !name.startsWith('#') &&
    !(valueDeclaration && ts.getCombinedModifierFlags(valueDeclaration) & ts.ModifierFlags.Private)
  const members = type.getProperties().filter(isPublic)
  return new Map(members.map((member) => [member.name.replace(/^__@(\w+)@\d+$/, '[$1]'), member]))
}

function isInPackage(node: ts.Node): boolean {
  return node.getSourceFile().fileName.includes('/node_modules/')
}
