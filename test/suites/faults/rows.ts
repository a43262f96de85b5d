/**
 * All rows of the fault matrix, sorted by number. A file of rows runs only if it is listed here.
 */

import type { Row } from './row.js'
import { acceptErrorRows } from './scenarios/accept-errors.js'
import { activationRows } from './scenarios/activation.js'
import { badRequestRows } from './scenarios/bad-requests.js'
import { blockingHandlerRows } from './scenarios/blocking-handlers.js'
import { clientRows } from './scenarios/clients.js'
import { controlRows } from './scenarios/control.js'
import { deathRows } from './scenarios/deaths.js'
import { fileRows } from './scenarios/files.js'
import { fuzzingRows } from './scenarios/fuzzing.js'
import { hiddenDeathRows } from './scenarios/hidden-exits.js'
import { hostileLineRows } from './scenarios/hostile-lines.js'
import { identityRows } from './scenarios/identity.js'
import { journalRows } from './scenarios/journal.js'
import { misbehaviorRows } from './scenarios/misbehaving-kids.js'
import { restartRows } from './scenarios/restarts.js'
import { sharedListenerRows } from './scenarios/shared-listeners.js'
import { signalRows } from './scenarios/signals.js'
import { soakRows } from './scenarios/soak.js'
import { unixSocketRows } from './scenarios/sockets.js'
import { standingOrderRows } from './scenarios/standing-orders.js'
import { stoppedKidRows } from './scenarios/stopped-kids.js'
import { strayProcessRows } from './scenarios/stray-processes.js'
import { systemErrorRows } from './scenarios/system-errors.js'
import { timeRows } from './scenarios/time.js'
import { tlsRows } from './scenarios/tls.js'

export const rows: readonly Row[] = [
  ...deathRows,
  ...stoppedKidRows,
  ...standingOrderRows,
  ...hiddenDeathRows,
  ...strayProcessRows,
  ...misbehaviorRows,
  ...hostileLineRows,
  ...journalRows,
  ...fuzzingRows,
  ...sharedListenerRows,
  ...acceptErrorRows,
  ...systemErrorRows,
  ...clientRows,
  ...blockingHandlerRows,
  ...badRequestRows,
  ...tlsRows,
  ...signalRows,
  ...timeRows,
  ...restartRows,
  ...activationRows,
  ...unixSocketRows,
  ...fileRows,
  ...identityRows,
  ...controlRows,
  ...soakRows,
].sort((a, b) => a.number - b.number)
