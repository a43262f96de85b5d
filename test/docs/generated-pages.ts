/** Generates the pages and sections of the manual that are derived from the source. */

import { cliOnlyFlags } from '../../src/cli/flags.js'
import { variableName } from '../../src/cli/variable-names.js'
import { allowedNextStages } from '../../src/core/kids/stages.js'
import { describeDefault } from '../../src/options/auto.js'
import {
  getOptionDefinition,
  hookNames,
  type OptionName,
  optionNames,
  textOptionNames,
} from '../../src/options/registry.js'
import { apiDoc } from './api.js'
import { drawHerdPlot } from './herd-plot.js'
import { markdownTable } from './markdown.js'
import { readText, root } from './pages.js'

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

/**
 * The sections of the options page: each heading and its first option. Hooks are on the
 * configuration page instead.
 */
const optionSections: readonly [heading: string, first: OptionName][] = [
  ['What is served, and where', 'handler'],
  ['How many kids, and for how long', 'kids'],
  ['Accepting and overload', 'slots'],
  ['Clients and requests', 'firstByteTimeout'],
  ['TLS', 'tlsCert'],
  ['Processes', 'user'],
  ['Logs', 'logLevel'],
  ['Status and control', 'watch'],
]

function optionsDoc(): string {
  const code = (text: string) => (text === '' ? '' : `\`${text}\``)
  const firstOptions = [...optionSections.map(([, first]) => first), hookNames[0] as OptionName]
  const tables = optionSections.map(([heading], at) => {
    const [from, to] = firstOptions.slice(at, at + 2).map((name) => optionNames.indexOf(name))
    const names = optionNames.slice(from, to).map((name) => {
      const { kind, description } = getOptionDefinition(name)
      if (kind.placeholder === undefined) return [code(name), 'in code', description]
      const defaultValue = describeDefault(name)
      return [
        code(`${name}: ${kind.placeholder}`),
        / |^(none|nothing)$/.test(defaultValue)
          ? defaultValue.replace(/^auto/, code)
          : code(defaultValue),
        description,
      ]
    })
    return `## ${heading}\n\n${markdownTable(['option', 'default', 'meaning'], names)}\n`
  })
  const withoutEnvVariable = textOptionNames
    .filter((name) => variableName(name) === undefined)
    .map(code)
  const optionsRequiring = (change: string) =>
    optionNames.filter((name) => getOptionDefinition(name).changeRequires === change).map(code)
  return `${generatedMarker('src/options/definitions')}
# Options

\`maxKids\` in code and in a configuration file is \`--max-kids\` on the command
line, and \`PREFORKD_MAX_KIDS\` in the environment (not for ${withoutEnvVariable.join(' and ')}).
Options with the default "in code", and [hooks](config-files.md#hooks), work
only in the library and in a configuration file.

Times have a unit: \`500ms\`, \`5s\`, \`2m\`, \`1h\`. Sizes too: \`300MB\`, \`1GiB\`. In
code, a number means milliseconds or bytes.

If an option is set in several places, [the first
counts](config-files.md#which-value-counts). A kid is a worker process.

\`auto\` leaves an option unset, except where it could be a name, a path or other
text. Other values apply as written: \`readyTimeout: '10s'\` also limits an app.

An app that calls \`listen()\` sets up its own HTTP timeouts and TLS, so
\`firstByteTimeout\` is off, and [some
options](apps.md#what-differs-from-node-serverjs) are only for handlers.

${tables.join('')}## Flags that are not options

${markdownTable(
  ['flag', 'meaning'],
  cliOnlyFlags.map(([flag, meaning]) => [`\`${flag}\``, meaning]),
)}
The variable \`PREFORKD_CONFIG\` has the same effect as \`--config\`.

## What a reload changes

After a reload, new kids have the new value of an option. These need more:

${markdownTable(
  ['it takes', 'options'],
  [
    ['an upgrade or a restart; a reload is refused', optionsRequiring('upgrade').join(', ')],
    [
      'an upgrade (`backlog`: only for new addresses) or a restart; a reload warns',
      optionsRequiring('restart').join(', '),
    ],
  ],
)}`
}

/** Replaces the generated section of a page, if it has one, and keeps the hand-written rest. */
function replaceGeneratedSection(page: string, from: string, part: string): string {
  const text = readText(page)
  const [before = '', rest] = text.split(generatedMarker(from))
  if (rest === undefined) return text
  const after = rest.slice(rest.indexOf('<!-- end -->\n'))
  return `${before}${generatedMarker(from)}\n${part}\n${after}`
}

/** Each returns what the file at its path should contain. */
export const generatorByPath: Readonly<Record<string, () => string>> = {
  'docs/dev/design.md': () =>
    replaceGeneratedSection('docs/dev/design.md', statesSource, statesSection()),
  'docs/reference/options.md': optionsDoc,
  'docs/herd.svg': () => drawHerdPlot(readText('docs/reference/performance.md')),
  'docs/reference/api.md': () =>
    `${generatedMarker('the doc comments in the source')}${apiDoc(root)}`,
}
