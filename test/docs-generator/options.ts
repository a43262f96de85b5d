/** Generates docs/reference/options.md from the definitions of the options. */

import { cliOnlyFlags } from '../../src/cli/flags.js'
import { variableName } from '../../src/cli/variable-names.js'
import { describeDefault } from '../../src/options/auto.js'
import {
  getOptionDefinition,
  hookNames,
  type OptionName,
  optionNames,
  textOptionNames,
} from '../../src/options/registry.js'
import { codeList, markdownList, wrapText } from './markdown.js'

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

const code = (text: string) => `\`${text}\``

function describeOption(name: OptionName): string {
  const { kind, description } = getOptionDefinition(name)
  if (kind.placeholder === undefined) return `${code(name)} (in code): ${description}`
  const item = `${code(`${name}: ${kind.placeholder}`)}: ${description}`
  const defaultValue = describeDefault(name)
  if (defaultValue === '') return item
  const isInWords = / |^(none|nothing)$/.test(defaultValue)
  return `${item} Default: ${isInWords ? defaultValue.replace(/^auto/, code) : code(defaultValue)}.`
}

export function optionsDoc(): string {
  const firstOptions = [...optionSections.map(([, first]) => first), hookNames[0] as OptionName]
  const sections = optionSections.map(([heading], at) => {
    const [from, to] = firstOptions.slice(at, at + 2).map((name) => optionNames.indexOf(name))
    return `## ${heading}\n\n${markdownList(optionNames.slice(from, to).map(describeOption))}\n`
  })
  const withoutEnvVariable = textOptionNames.filter((name) => variableName(name) === undefined)
  const optionsRequiring = (change: string) =>
    codeList(optionNames.filter((name) => getOptionDefinition(name).changeRequires === change))
  return `
# Options

The option \`maxKids\` of the library and the configuration file is \`--max-kids\`
on the command line, and \`PREFORKD_MAX_KIDS\` in the environment. A flag wins
over the environment, [which wins over the
file](config-files.md#which-value-counts). Only ${withoutEnvVariable.map(code).join(' and ')} have no
variable. Options marked "in code", and [hooks](config-files.md#hooks), have
neither a flag nor a variable.

Times need a unit, as in \`500ms\`, \`5s\`, \`2m\` or \`1h\`. So do sizes, as in \`300MB\`
or \`1GiB\`. In code, you can also give a number of milliseconds or bytes.
Booleans stand for \`on\` and \`off\`, unless the option takes a file, an address or
a schedule. A value in square brackets is optional: \`--preload\` means
\`--preload on\`.

A note such as "(http, scgi)" names the values of \`protocol\` to which an option
applies. The [glossary](glossary.md) explains terms such as kid and slot.

With a default of \`auto\`, preforkd chooses the value as described. Setting
\`auto\` is the same as setting nothing, with two exceptions. For \`kids\` and the
other sizes of the pool, it lets an app run as several copies, so \`--kids auto\`
gives it an autoscaling pool. And where an option takes a name, a path or other
text, it is that text. Any other value applies as you wrote it, so
\`readyTimeout: '10s'\` limits an app too.

An app that calls \`listen()\` sets up its own HTTP timeouts and TLS. So
\`firstByteTimeout\` is off for it, and [some
options](apps.md#what-differs-from-node-serverjs) apply only to handlers.

${sections.join('')}## Flags that are not options

${markdownList(cliOnlyFlags.map(([flag, meaning]) => `${code(flag)}: ${meaning}`))}
The variable \`PREFORKD_CONFIG\` has the same effect as \`--config\`.

## What a reload changes

${wrapText(`A reload applies changed options to the new kids. Those below need an upgrade, or a
stop and a start. A reload is refused if one of these has changed: ${optionsRequiring('upgrade')}.
It only warns for ${optionsRequiring('restart')}. Even an upgrade keeps batch
\`scheduling\`, and the \`backlog\` of open addresses.`)}`
}
