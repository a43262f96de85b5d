/**
 * All rows of the fault matrix, sorted by number. A file of rows runs only if it is listed here.
 */

import type { Row } from './row.js'
import { acceptErrorRows } from './rows/accept-errors.js'
import { activationRows } from './rows/activation.js'
import { badRequestRows } from './rows/bad-requests.js'
import { blockingHandlerRows } from './rows/blocking-handlers.js'
import { clientRows } from './rows/clients.js'
import { controlRows } from './rows/control.js'
import { deathRows } from './rows/deaths.js'
import { fileRows } from './rows/files.js'
import { fuzzingRows } from './rows/fuzzing.js'
import { hiddenDeathRows } from './rows/hidden-deaths.js'
import { hostileLineRows } from './rows/hostile-lines.js'
import { identityRows } from './rows/identity.js'
import { misbehaviorRows } from './rows/misbehaving-kids.js'
import { restartRows } from './rows/restarts.js'
import { sharedListenerRows } from './rows/shared-listeners.js'
import { signalRows } from './rows/signals.js'
import { soakRows } from './rows/soak.js'
import { unixSocketRows } from './rows/sockets.js'
import { standingOrderRows } from './rows/standing-orders.js'
import { stoppedKidRows } from './rows/stopped-kids.js'
import { strayProcessRows } from './rows/stray-processes.js'
import { systemErrorRows } from './rows/system-errors.js'
import { timeRows } from './rows/time.js'
import { tlsRows } from './rows/tls.js'

export const rows: readonly Row[] = [
  ...deathRows,
  ...stoppedKidRows,
  ...standingOrderRows,
  ...hiddenDeathRows,
  ...strayProcessRows,
  ...misbehaviorRows,
  ...hostileLineRows,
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
