/** The flags of `preforkd ctl`, `preforkd top` and `preforkd list`, for commander. */

import { Command } from 'commander'
import { UsageError } from '../../../errors.js'
import type { Subcommand } from '../../../subcommand.js'
import { refuseTooFewDescriptors } from '../../../system/processes/limits.js'
import { commandList, type Steering, usages } from './ctl-usage.js'

export const steering: Subcommand = {
  names: ['ctl', 'top', 'list'],
  words: Object.keys(usages),
  create: steeringCommands,
}

async function steer(steering: Steering): Promise<number> {
  refuseTooFewDescriptors('ctl')
  if (steering.tool === 'top') return (await import('./top.js')).runTop(steering)
  const { runCtl, runList } = await import('./ctl.js')
  return steering.tool === 'list' ? runList(steering) : runCtl(steering)
}

function steeringCommands(run: Parameters<Subcommand['create']>[0]): Command[] {
  const create = (tool: Steering['tool'], description: string, usage: string) =>
    new Command(tool)
      .description(description)
      .usage(usage)
      .helpOption('--help', 'Print this help.')
      // One kid less is written as -1.
      .allowUnknownOption()
      .allowExcessArguments()
      .action((flags: Omit<Steering, 'tool' | 'args'>, { args }: Command) => {
        const stray = args.find((word) => (tool === 'ctl' ? /^-(?!\d)/.test(word) : true))
        if (stray !== undefined)
          throw new UsageError(`unexpected argument ${JSON.stringify(stray)}`)
        run(() => steer({ tool, args, ...flags }))
      })
  const choosing = (command: Command) =>
    command
      .option('--pid <PID>', 'The server with this parent (default: the only one of this user).')
      .option('--name <NAME>', 'The server with this name.')
      .option('--control <FILE>', 'The server with this control socket.')
  const json = ['--json', 'Write what the server answers, for programs.'] as const
  return [
    choosing(create('ctl', 'See and steer a running server.', '[COMMAND] [options]'))
      .option(...json)
      .option('--seconds <N>', 'For how long profile (default: 5) and record (default: 60) look.')
      .option('--force', 'Reload without checking the new release on real traffic.')
      .option('--canary <TIME>', 'Reload one kid, and the others if it does well for this long.')
      .addHelpText(
        'after',
        `
Commands:
${commandList()}
Without a command there is a prompt. The exit code is 0 when it is done, 1 when the server could not
do it, 2 for wrong usage, and 3 when no server was found or it does not answer.`,
      ),
    choosing(create('top', 'Watch a running server, and steer it by keys.', '[options]')),
    create('list', 'List the running servers that this user may see.', '[options]').option(...json),
  ]
}
