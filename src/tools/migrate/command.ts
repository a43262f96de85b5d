/** `preforkd migrate`: prints a preforkd configuration generated from a pm2 ecosystem file. */

import { exitCodes } from '../../common/errors.js'
import type { MigrateRequest } from './flags.js'
import { migrate } from './migrate.js'

export async function runMigrate(migration: MigrateRequest): Promise<number> {
  process.stdout.write(await migrate(migration.file, migration))
  return exitCodes.stopped
}
