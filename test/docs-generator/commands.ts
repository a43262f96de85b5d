/** Generates the commands of docs/reference/commands.md from their help texts. */

import type { Command } from 'commander'
import { findCommandByName } from '../../src/cli/commands.js'
import { commandUsages } from '../../src/cli/ctl/usage.js'
import { subcommands } from '../../src/cli/subcommands.js'
import { markdownList } from './markdown.js'
import { readSources } from './pages.js'

/** `logs` and `startup` create their parsers only when they run. */
const standalonePattern = /new Command\('preforkd (\w+)'\)\s*\.description\((['"])(.+)\2\)/g

/** Marks the flags and the redirection in a help text as code. */
const withCode = (text: string) => text.replaceAll(/--[\w-]+|> \S+/g, '`$&`')

const item = (usage: string, meaning: string) => `\`${usage.trim()}\`: ${withCode(meaning)}`

/** A command and its own subcommands. Required arguments are shown, unless they are a sample. */
function describeTool(command: Command, prefix = ''): string[] {
  const name = `${prefix}${command.name()}`
  const [required = ''] = command.usage().split('[')
  return [
    item(`${name} ${required.includes("'") ? '' : required}`, command.description()),
    ...command.commands.flatMap((each) => describeTool(each, `${name} `)),
  ]
}

export function commandsDoc(): string {
  const commands = subcommands.flatMap((subcommand) => subcommand.create(() => {}))
  const standalones = readSources('src/cli')
    .flatMap((source) => [...source.matchAll(standalonePattern)])
    .map(([, name = '', , meaning = '']) => item(name, meaning))
  const others = [
    ...standalones,
    ...commands.flatMap((command) => (command.name() === 'ctl' ? [] : describeTool(command))),
  ]
  const isEveryday = (text: string) => /^`(list|top|logs)`/.test(text)
  const describeCtlCommands = (worksWithoutCtl: boolean) =>
    Object.entries(commandUsages)
      .filter(([name]) => (findCommandByName(name) !== undefined) === worksWithoutCtl)
      .map(([name, [takes, meaning]]) => item(`${name} ${takes}`, meaning))
  return `## Everyday commands

${markdownList([...describeCtlCommands(true), ...others.filter(isEveryday)])}
## preforkd ctl

${markdownList(describeCtlCommands(false))}
## Tools

${markdownList(others.filter((text) => !isEveryday(text)))}`
}
