/** Tests what editors show from the built type declarations. */

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import ts from 'typescript'
import { describeDefault } from '../../../src/options/auto.js'
import { getOptionDefinition, optionNames, textOptionNames } from '../../../src/options/registry.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))

t.test(
  "option registry: the type declarations have each option's help text and default",
  async (t) => {
    const file = join(root, 'dist/index.d.ts')
    const program = ts.createProgram([file], {
      module: ts.ModuleKind.NodeNext,
      skipLibCheck: true,
      strict: true,
    })
    const checker = program.getTypeChecker()
    const exportedSymbols = checker.getExportsOfModule(
      checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile) as ts.Symbol,
    )
    const options = exportedSymbols.find(({ name }) => name === 'PreforkerOptions') as ts.Symbol
    const type = checker.getDeclaredTypeOfSymbol(checker.getAliasedSymbol(options))
    const propertiesByName = new Map(type.getProperties().map((each) => [each.name, each]))
    t.strictSame([...propertiesByName.keys()].sort(), [...optionNames].sort())
    for (const name of optionNames) {
      const symbol = propertiesByName.get(name)
      const text = ts.displayPartsToString(symbol?.getDocumentationComment(checker))
      t.equal(text, getOptionDefinition(name).description, name)
      if (!textOptionNames.includes(name)) continue
      const defaultTag = symbol?.getJsDocTags(checker).find((each) => each.name === 'default')
      t.equal(
        ts.displayPartsToString(defaultTag?.text),
        describeDefault(name),
        `${name} by default`,
      )
    }
  },
)
