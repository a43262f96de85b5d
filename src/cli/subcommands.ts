/** The subcommands of `preforkd`. */

import type { Subcommand } from '../common/subcommand.js'
import { conformCommand } from '../tools/conform/flags.js'
import { herdCommand } from '../tools/herd/flags.js'
import { herdTestCommand } from '../tools/herd/probe/flags.js'
import { createViewCommands } from '../tools/herd/view-flags.js'
import { migrateCommand } from '../tools/migrate/flags.js'
import { simulateCommand } from '../tools/simulate/flags.js'
import { readConfiguration } from './configuration.js'
import { adminSubcommand } from './ctl/flags.js'

/** The tools are a bundle of their own, which only their commands load. */
const loadTools = () => import('../tools/all.js')

export const subcommands: readonly Subcommand[] = [
  adminSubcommand,
  {
    names: ['conform'],
    create: (run) => [
      conformCommand((values) =>
        run(async () => (await loadTools()).runConform(new Map(Object.entries(values)))),
      ),
    ],
  },
  {
    names: ['herd'],
    create: (run) => {
      const herd = herdCommand((request) => run(async () => (await loadTools()).runHerd(request)))
      const viewCommands = createViewCommands((request) =>
        run(async () => (await loadTools()).runViewCommand(request)),
      )
      herd.addCommand(
        herdTestCommand((request) => run(async () => (await loadTools()).runHerdTest(request))),
      )
      for (const viewCommand of viewCommands) herd.addCommand(viewCommand)
      return [herd]
    },
  },
  {
    names: ['migrate'],
    create: (run) => [
      migrateCommand((request) => run(async () => (await loadTools()).runMigrate(request))),
    ],
  },
  {
    names: ['simulate'],
    create: (run) => [
      simulateCommand((request) =>
        run(async () => (await loadTools()).runSimulate(request, readConfiguration)),
      ),
    ],
  },
]
