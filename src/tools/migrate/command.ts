/** `preforkd migrate`: prints a preforkd configuration generated from a pm2 ecosystem file. */

import { exitCodes } from '../../errors.js'
import type { Migration } from './flags.js'
import { migrate } from './migrate.js'

export async function runMigrate(migration: Migration): Promise<number> {
  process.stdout.write(await migrate(migration.file, migration))
  return exitCodes.stopped
}
