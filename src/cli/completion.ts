/** Generates shell completion scripts for bash, zsh and fish from the option table. */

import { UsageError } from '../common/errors.js'
import { flagName } from '../options/option-text.js'
import { getOptionDefinition, textOptionNames } from '../options/registry.js'
import { commandNames } from './commands.js'
import { cliOnlyFlags } from './flags.js'
import { subcommands } from './subcommands.js'

const shells = ['bash', 'zsh', 'fish']

/** All flags with their descriptions. */
const flagDescriptions: readonly (readonly [flag: string, meaning: string])[] = [
  ...textOptionNames.map(
    (name) => [flagName(name), getOptionDefinition(name).description] as const,
  ),
  ...cliOnlyFlags.map(([flag, meaning]) => [/--\S+/.exec(flag)?.[0] as string, meaning] as const),
]

/** @throws UsageError for an unknown shell */
export function completionScript(shell: string): string {
  const words = [...commandNames, ...flagDescriptions.map(([flag]) => flag)].join(' ')
  const ctlCommands = subcommands.flatMap((each) => each.argumentWords ?? []).join(' ')
  switch (shell) {
    case 'bash':
    case 'zsh':
      return `${shell === 'zsh' ? 'autoload -U +X bashcompinit && bashcompinit\n' : ''}_preforkd() {
  local words='${words}'
  [ "\${COMP_WORDS[1]}" = ctl ] && [ "$COMP_CWORD" = 2 ] && words='${ctlCommands}'
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _preforkd preforkd
`
    case 'fish':
      return [
        `complete -c preforkd -n __fish_use_subcommand -a '${commandNames.join(' ')}'`,
        `complete -c preforkd -n '__fish_seen_subcommand_from ctl' -f -a '${ctlCommands}'`,
        ...flagDescriptions.map(
          ([flag, meaning]) =>
            `complete -c preforkd -l ${flag.slice(2)} -d ${JSON.stringify(meaning).replaceAll('$', '\\$').replaceAll('`', "'")}`,
        ),
        '',
      ].join('\n')
    default:
      throw new UsageError(`completion supports ${shells.join(', ')}, not ${JSON.stringify(shell)}`)
  }
}
