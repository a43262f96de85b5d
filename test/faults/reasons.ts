/** Common reasons for skipping columns, shared by several rows. */

import type { Without } from './row.js'

export const foreignKids: Without = {
  TLS: 'foreign kids do not support TLS',
  program: 'its kids are foreign programs',
}

/** For rows that need their original kids: a reload would replace the harmed kids or add others. */
export const sameKids: Without = { reload: 'the row needs its original kids' }

export const ownChanges: Without = {
  reload: 'the row does its own reloads or upgrades',
  upgrade: 'the row does its own reloads or upgrades',
}

export const neverServes: Without = {
  reload: 'the server never serves',
  upgrade: 'the server never serves',
}

/** For rows whose server exits before its variant makes any difference. */
export const neverStarts: Without = {
  TLS: 'the server never starts',
  program: 'the server never starts',
  ...neverServes,
}

export const unheard: Without = {
  reload: 'the test cannot read the log to see when that ends',
  upgrade: 'the test cannot read the log to see when that ends',
}

export const ownTimeouts: Without = { program: 'a program sets its own timeouts' }
