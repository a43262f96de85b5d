/**
 * Finds the package's exports and their declarations. It only parses and does not type-check, which
 * keeps it fast.
 */

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import ts from 'typescript'

/** An exported name and the statement that declares it. */
export interface Declaration {
  readonly name: string
  /** The declaring file, relative to the package root. */
  readonly path: string
  readonly node: ts.DeclarationStatement
}

export interface Export extends Declaration {
  /** False for a type, and for a class of which only the type is exported. */
  readonly isValue: boolean
}

export class SourceIndex {
  readonly #root: string
  readonly #files = new Map<string, ts.SourceFile>()

  constructor(root: string) {
    this.#root = root
  }

  /** The exports of a file in source order, following re-exports. */
  exportsOf(path: string): Export[] {
    return this.#getSourceFile(path).statements.flatMap((statement) => {
      if (!ts.isExportDeclaration(statement) || !statement.exportClause) return []
      if (!ts.isNamedExports(statement.exportClause)) return []
      return statement.exportClause.elements.map(({ name, isTypeOnly }) => ({
        ...this.#findDeclaration(name.text, path),
        isValue: !isTypeOnly && !statement.isTypeOnly,
      }))
    })
  }

  /** The public members of a declaration or a type in the file `path`, including inherited ones. */
  membersOf(node: ts.Node, path: string): ts.NamedDeclaration[] {
    const membersOfName = (name: ts.Node) => {
      const declaration = this.#lookUp(name.getText(), path)
      return declaration === undefined ? [] : this.membersOf(declaration.node, declaration.path)
    }
    if (ts.isTypeReferenceNode(node)) return membersOfName(node.typeName)
    // A union that is written as `{ [Key in Keys]: Member }[Keys]`.
    const alias = ts.isTypeAliasDeclaration(node) ? node.type : undefined
    if (alias && ts.isIndexedAccessTypeNode(alias) && ts.isMappedTypeNode(alias.objectType))
      return this.membersOf(alias.objectType.type as ts.TypeNode, path)
    if (ts.isIntersectionTypeNode(node))
      return node.types.flatMap((each) => this.membersOf(each, path))
    const { heritageClauses = [], members = [] } = node as Partial<ts.InterfaceDeclaration>
    const bases = heritageClauses.flatMap(({ types }) => [...types])
    return [
      ...bases.flatMap(({ expression }) => membersOfName(expression)),
      ...members.filter((member) => !isHidden(member)),
    ]
  }

  #findDeclaration(name: string, path: string): Declaration {
    const declaration = this.#lookUp(name, path)
    if (declaration === undefined) throw new Error(`${path} has no ${name}`)
    return declaration
  }

  /** Finds the declaration of a name in a file, following relative imports and re-exports. */
  #lookUp(name: string, path: string): Declaration | undefined {
    for (const statement of this.#getSourceFile(path).statements) {
      if (nameOf(statement) === name)
        return { name, path, node: statement as ts.DeclarationStatement }
      const isImportOrExport =
        ts.isImportDeclaration(statement) || ts.isExportDeclaration(statement)
      if (!isImportOrExport || !statement.moduleSpecifier) continue
      const specifier = (statement.moduleSpecifier as ts.StringLiteral).text
      if (specifier.startsWith('.') && namedBindings(statement).includes(name)) {
        return this.#lookUp(name, join(dirname(path), specifier.replace(/\.js$/, '.ts')))
      }
    }
    return undefined
  }

  #getSourceFile(path: string): ts.SourceFile {
    const cachedFile = this.#files.get(path)
    if (cachedFile !== undefined) return cachedFile
    const text = readFileSync(join(this.#root, path), 'utf8')
    const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true)
    this.#files.set(path, file)
    return file
  }
}

/** Whether a member is private, a constructor, internal or deprecated. */
function isHidden(node: ts.Node): boolean {
  const { name } = node as { name?: ts.Node }
  if (name !== undefined && ts.isPrivateIdentifier(name)) return true
  if (ts.isConstructorDeclaration(node)) return true
  return ts
    .getJSDocTags(node)
    .some(({ tagName }) => ['internal', 'deprecated'].includes(tagName.text))
}

/** The signatures that callers of a function see: its overloads, if it has any. */
export function overloadsOf({ name, node }: Declaration): ts.Node[] {
  const all = node.getSourceFile().statements.filter((each) => nameOf(each) === name)
  return all.length > 1 ? all.slice(0, -1) : all
}

function nameOf(statement: ts.Statement): string | undefined {
  if (ts.isVariableStatement(statement)) {
    return statement.declarationList.declarations[0]?.name.getText()
  }
  return (statement as { name?: ts.Identifier }).name?.text
}

function namedBindings(statement: ts.ImportDeclaration | ts.ExportDeclaration): string[] {
  const names = ts.isImportDeclaration(statement)
    ? statement.importClause?.namedBindings
    : statement.exportClause
  if (names === undefined || !('elements' in names)) return []
  return names.elements.map(({ name }) => name.text)
}
