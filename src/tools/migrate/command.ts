/** `preforkd migrate`: prints a preforkd configuration generated from a pm2 ecosystem file. */

import { isMisdecoded } from '../../common/decode-text.js'
import { exitCodes } from '../../common/errors.js'
import type { ParsedMigrateArgs } from './flags.js'
import { findTodoComments } from './generate-config.js'
import { migrate } from './migrate.js'

export async function runMigrate(migration: ParsedMigrateArgs): Promise<number> {
  const source = await migrate(migration.file, migration)
  process.stdout.write(source)
  if (isMisdecoded(source)) {
    process.stderr.write(`preforkd: ${migration.file} has invalid characters: save it as UTF-8\n`)
  }
  // Somebody who redirects the output to a file would not see them.
  if (!process.stdout.isTTY) {
    for (const comment of findTodoComments(source)) process.stderr.write(`${comment}\n`)
  }
  return exitCodes.stopped
}
