/**
 * Finishes the .d.ts files that tsc has written to dist. Removes those of deleted sources, and adds
 * each option's description and default as JSDoc, so that editors show them.
 */

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('../..', import.meta.url))
const src = `${root}src`
const { outputFiles } = await build({
  stdin: {
    contents: "export * from './options/registry.ts'; export * from './options/auto.ts'",
    resolveDir: src,
  },
  bundle: true,
  platform: 'node',
  format: 'esm',
  write: false,
})
const registryBase64 = Buffer.from(outputFiles[0].contents).toString('base64')
const { describeDefault, getOptionDefinition } = await import(
  `data:text/javascript;base64,${registryBase64}`
)

const dist = `${root}dist/`
const listDeclarations = () =>
  readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.d.ts'))

// tsc never deletes a file.
for (const name of listDeclarations()) {
  if (!existsSync(`${src}/${name.replace(/\.d\.ts$/, '.ts')}`)) rmSync(dist + name)
}

const definitionFiles = listDeclarations()
for (const name of definitionFiles.filter((name) =>
  /[\\/]definitions[\\/][\w-]+\.d\.ts$/.test(name),
)) {
  const declarationText = readFileSync(dist + name, 'utf8')
  // tsc rewrites only declarations that changed, so a comment from an earlier build may still be
  // there.
  const optionPattern = /^(?: {4}\/\*\* .* \*\/\n)?( {4}(\w+): \{)(?=\n +kind: )/gm
  const commentedText = declarationText.replaceAll(optionPattern, (_, row, option) => {
    const defaultValue = describeDefault(option)
    const defaultTag = defaultValue === '' ? '' : ` @default ${defaultValue}`
    return `    /** ${getOptionDefinition(option).description}${defaultTag} */\n${row}`
  })
  writeFileSync(dist + name, commentedText)
}
