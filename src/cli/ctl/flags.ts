/** The commander definitions of `preforkd ctl`, `preforkd top` and `preforkd list`. */

import { Command, type HelpContext } from 'commander'
import { UsageError } from '../../common/errors.js'
import type { Subcommand } from '../../common/subcommand.js'
import { assertEnoughDescriptors } from '../../system/processes/descriptor-limits.js'
import {
  type AdminInvocation,
  type CommandName,
  commandUsages,
  extractServerName,
  formatCommandList,
  serverListCommands,
} from './usage.js'

export const adminSubcommand: Subcommand = {
  names: ['ctl', 'top', 'list'],
  argumentWords: Object.keys(commandUsages),
  create: createAdminCommands,
}

async function runAdminTool(invocation: AdminInvocation): Promise<number> {
  assertEnoughDescriptors('ctl')
  if (invocation.tool === 'top') return (await import('./top.js')).runTop(invocation)
  const { runCtl, runList } = await import('./ctl.js')
  return invocation.tool === 'list' ? runList(invocation) : runCtl(invocation)
}

/** Flags that apply only to some commands of `ctl`. */
const commandsByFlag: Readonly<Record<string, readonly CommandName[]>> = {
  '--seconds': ['profile', 'record', 'leaks'],
  '--all': ['status'],
  '--ready': ['status'],
  '--force': ['reload', 'restart', 'upgrade'],
  '--strict': ['reload', 'restart'],
  '--canary': ['reload', 'restart'],
  '--update-env': ['reload', 'restart', 'upgrade'],
}

const exitCodeHelp = `Exit codes: 0 success, 1 the server could not complete the command, 2 usage error,
3 no server was found or it did not respond.`

/** Prints the help for one command if `--help` follows its name, and otherwise lists them all. */
class CtlCommand extends Command {
  override helpInformation(context?: HelpContext): string {
    const [arg = ''] = this.args
    if (!Object.hasOwn(commandUsages, arg)) {
      const prompt = `These take a server's name: ${serverListCommands.join(', ')}.\nWithout a command, ctl opens an interactive prompt.`
      return `${super.helpInformation(context)}\nCommands:\n${formatCommandList()}\n${prompt}\n${exitCodeHelp}\n`
    }
    const name = arg as CommandName
    const [parameters, description] = commandUsages[name]
    const command = new Command(`preforkd ctl ${name}`)
      .copyInheritedSettings(this)
      .usage(
        [serverListCommands.includes(name) && '[NAME]', parameters, '[options]']
          .filter(Boolean)
          .join(' '),
      )
      .description(description)
    for (const option of this.options) {
      if (commandsByFlag[option.long ?? '']?.includes(name) ?? true) command.addOption(option)
    }
    return `${command.helpInformation(context)}\n${exitCodeHelp}\n`
  }
}

function createAdminCommands(run: Parameters<Subcommand['create']>[0]): Command[] {
  const createToolCommand = (tool: AdminInvocation['tool'], description: string, usage: string) =>
    (tool === 'ctl' ? new CtlCommand(tool) : new Command(tool))
      .description(description)
      .usage(usage)
      .helpOption('--help', 'Print this help.')
      // `resize -1` looks like an unknown option.
      .allowUnknownOption()
      .allowExcessArguments()
      .action((flags: Omit<AdminInvocation, 'tool' | 'args'>, { args }: Command) => {
        const invocation = extractServerName({ tool, args, ...flags })
        const unknownFlag = args.find((arg) => /^-(?!\d)/.test(arg))
        const extraArg = unknownFlag ?? (tool === 'ctl' ? undefined : invocation.args[0])
        if (extraArg !== undefined)
          throw new UsageError(`unexpected argument ${JSON.stringify(extraArg)}`)
        run(() => runAdminTool(invocation))
      })
  const addSelectorOptions = (command: Command) =>
    command
      .option(
        '--pid <PID>',
        'Select the server by the pid of its parent, or a list by that of its supervisor (default: your only running server).',
      )
      .option('--name <NAME>', 'Select the server by name.')
      .option('--only <NAME>', 'The same as --name.')
      .option('--control <FILE>', 'Select the server by its control socket.')
  const jsonOption = ['--json', "Print the server's response as JSON."] as const
  return [
    addSelectorOptions(
      createToolCommand('ctl', 'Inspect and control a running server.', '[COMMAND] [options]'),
    )
      .option(...jsonOption)
      .option('--all', 'Show the details of status on a terminal too.')
      .option('--ready', 'Make status fail unless /readyz would answer 200, for a health check.')
      .option('--seconds <N>', 'Duration of profile (default: 5), record (60) and leaks (10).')
      .option('--force', 'Deploy without checking the ports or the responses of the new release.')
      .option('--strict', 'Fail unless the new release passes the check on real traffic.')
      .option(
        '--canary <TIME>',
        'Run the new release on one kid for this long, then reload the rest if it is healthy.',
      )
      .option(
        '--update-env',
        "Merge this command's environment into the server's. An upgrade also takes its Node.js.",
      ),
    addSelectorOptions(
      createToolCommand(
        'top',
        'Monitor a running server and control it from the keyboard.',
        '[NAME] [options]',
      ),
    ),
    createToolCommand('list', 'List the running servers that you have access to.', '[options]')
      .option(...jsonOption)
      .option('--all', 'Include the servers of a running list that are stopped or have failed.'),
  ]
}
