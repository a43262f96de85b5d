/** Common reasons for skipping columns, shared by several rows. */

import type { SkippedColumns } from './row.js'

export const skipForForeignKids: SkippedColumns = {
  TLS: 'foreign kids do not support TLS',
  program: 'its kids are foreign programs',
}

/** For rows that need their original kids: a reload would replace the harmed kids or add others. */
export const skipReload: SkippedColumns = { reload: 'the row needs its original kids' }

export const skipReloadAndUpgrade: SkippedColumns = {
  reload: 'the row does its own reloads or upgrades',
  upgrade: 'the row does its own reloads or upgrades',
}

export const skipIfNeverServes: SkippedColumns = {
  reload: 'the server never serves',
  upgrade: 'the server never serves',
}

/** For rows whose server exits before its variant makes any difference. */
export const skipIfNeverStarts: SkippedColumns = {
  TLS: 'the server never starts',
  program: 'the server never starts',
  ...skipIfNeverServes,
}

export const skipIfLogUnread: SkippedColumns = {
  reload: 'the test cannot read the log to see when that ends',
  upgrade: 'the test cannot read the log to see when that ends',
}

export const skipProgramTimeouts: SkippedColumns = { program: 'a program sets its own timeouts' }
