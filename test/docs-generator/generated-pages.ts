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

This page lists each option by the name that it has in code and in a
configuration file, such as \`maxKids\`. On the command line, that option is
\`--max-kids\`, and in the environment it is \`PREFORKD_MAX_KIDS\`. Only
${withoutEnvVariable.join(' and ')} have no environment variable. Options whose default is
shown as "in code", and [hooks](config-files.md#hooks), work only in the library
and in a configuration file.

If an option is set in several places, [a flag wins over the environment, and
the environment over the file](config-files.md#which-value-counts).

Times need a unit, as in \`500ms\`, \`5s\`, \`2m\` or \`1h\`. So do sizes, as in \`300MB\`
or \`1GiB\`. In code, you can also give a number of milliseconds or bytes.

A value in square brackets is optional on the command line, where the flag alone
means \`on\`. For example, \`--preload\` is the same as \`--preload on\`.

A kid is a worker process, and a slot is its capacity for one connection or
request. The [glossary](glossary.md) explains the other terms. A note such as
"(http, scgi)" names the values of \`protocol\` to which an option applies.

A default of \`auto\` means that preforkd chooses the value, as the table
describes. Setting an option to \`auto\` is the same as not setting it, except for
options that take a name, a path or other text, where it is just that text. Any
other value applies as you wrote it. For example, \`readyTimeout: '10s'\` limits
an app too.

An app that calls \`listen()\` sets up its own HTTP timeouts and TLS. So
\`firstByteTimeout\` is off for such an app, and [some
options](apps.md#what-differs-from-node-serverjs) apply only to handlers.

${tables.join('')}## Flags that are not options

${markdownTable(
  ['flag', 'meaning'],
  cliOnlyFlags.map(([flag, meaning]) => [`\`${flag}\``, meaning]),
)}
The variable \`PREFORKD_CONFIG\` has the same effect as \`--config\`.

## What a reload changes

If you change an option and reload, the new kids use the new value. The
following options are exceptions, which a reload cannot change:

${markdownTable(
  ['what a change needs', 'options'],
  [
    [
      'An upgrade, or a stop and a start. A reload is refused.',
      optionsRequiring('upgrade').join(', '),
    ],
    [
      'The same, but a reload only warns. An upgrade keeps batch `scheduling`, and the `backlog` of open addresses.',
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
