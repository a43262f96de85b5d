/** Generates the pages and sections of the manual that are derived from the source. */

import { allowedNextStages } from '../../src/core/kids/stages.js'
import { apiDoc } from './api.js'
import { commandsDoc } from './commands.js'
import { drawHerdPlot } from './herd-plot.js'
import { logEventsDoc, logEventsSource } from './log-events.js'
import { markdownTable } from './markdown.js'
import { metricsDoc } from './metrics.js'
import { optionsDoc } from './options.js'
import { readText, root } from './pages.js'
import { routesDoc } from './routes.js'

export const statesSource = 'src/core/kids/kid-states.ts'

const generatedMarker = (from: string) =>
  `<!-- Made from ${from} by npm run docs. Do not edit. -->\n`

/** Maps each member of a union type (written one per line) to its trailing comment. */
export function unionMemberComments(source: string, type: string): Map<string, string> {
  const union = new RegExp(`export type ${type} =\\n((?: {2}\\| '.*\\n)+)`).exec(source)?.[1] ?? ''
  const members = union.matchAll(/\| '(.+)' \/\/ (.*)\n/g)
  return new Map([...members].map(([, name, meaning]) => [name as string, meaning as string]))
}

function statesSection(): string {
  const arrows = ['  [*] --> pending']
  for (const [from, stages] of Object.entries(allowedNextStages)) {
    for (const nextStage of [...stages, 'gone']) arrows.push(`  ${from} --> ${nextStage}`)
  }
  arrows.push('  gone --> [*]')
  const meanings = [...unionMemberComments(readText(statesSource), 'KidState')].map(([a, b]) => [
    `\`${a}\``,
    b,
  ])
  return `\`\`\`mermaid
stateDiagram-v2
${arrows.join('\n')}
\`\`\`

A kid that is \`up\` is shown as what it does. With several slots it is idle while
one of them is free.

${markdownTable(['state', 'meaning'], meanings)}`
}

/** Replaces the generated blocks of a page, each named by its source, and keeps the rest. */
function replaceBlocks(page: string, blockBySource: Readonly<Record<string, string>>): string {
  let text = readText(page)
  for (const [source, block] of Object.entries(blockBySource)) {
    const [before = '', rest = ''] = text.split(generatedMarker(source))
    const end = rest.indexOf('<!-- end -->\n')
    if (end < 0) throw new Error(`${page} has no block for ${source}`)
    text = `${before}${generatedMarker(source)}\n${block}\n${rest.slice(end)}`
  }
  return text
}

/** Each returns what the file at its path should contain. */
export const generatorByPath: Readonly<Record<string, () => string>> = {
  'docs/dev/design.md': () =>
    replaceBlocks('docs/dev/design.md', { [statesSource]: statesSection() }),
  'docs/reference/commands.md': () =>
    replaceBlocks('docs/reference/commands.md', { '--help': commandsDoc() }),
  'docs/reference/admin.md': () =>
    replaceBlocks('docs/reference/admin.md', {
      'src/features/admin': routesDoc(),
      src: metricsDoc(),
    }),
  'docs/reference/log.md': () =>
    replaceBlocks('docs/reference/log.md', { [logEventsSource]: logEventsDoc() }),
  'docs/reference/options.md': () => `${generatedMarker('src/options/definitions')}${optionsDoc()}`,
  'docs/herd.svg': () => drawHerdPlot(readText('docs/reference/performance.md')),
  'docs/reference/api.md': () => `${generatedMarker('doc comments')}${apiDoc(root)}`,
}
