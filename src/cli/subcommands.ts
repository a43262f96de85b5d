/** The subcommands of `preforkd`. To remove one, delete its line and its folder. */

import type { Subcommand } from '../common/subcommand.js'
import { adminSubcommand } from '../features/admin/ctl/ctl-flags.js'
import { conform } from '../tools/conform/flags.js'
import { herd } from '../tools/herd/flags.js'
import { migrate } from '../tools/migrate/flags.js'
import { simulate } from '../tools/simulate/flags.js'

export const subcommands: readonly Subcommand[] = [
  adminSubcommand,
  conform,
  herd,
  migrate,
  simulate,
]
