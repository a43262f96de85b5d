/**
 * All rows of the fault matrix, sorted by number. A file of rows runs only if it is listed here.
 */

import type { Row } from './row.js'
import { acceptErrors } from './rows/accept-errors.js'
import { activation } from './rows/activation.js'
import { badHttpAndScgi } from './rows/bad-requests.js'
import { blockingHandlers } from './rows/blocking-handlers.js'
import { clients } from './rows/clients.js'
import { control } from './rows/control.js'
import { deaths } from './rows/deaths.js'
import { encryption } from './rows/encryption.js'
import { files } from './rows/files.js'
import { hiddenDeaths } from './rows/hidden-deaths.js'
import { hostileLines } from './rows/hostile-lines.js'
import { identity } from './rows/identity.js'
import { oneLie } from './rows/lies.js'
import { longRuns } from './rows/long-runs.js'
import { processesAround } from './rows/processes-around.js'
import { restarts } from './rows/restarts.js'
import { sharedListeners } from './rows/shared-listeners.js'
import { signals } from './rows/signals.js'
import { sockets } from './rows/sockets.js'
import { standingOrders } from './rows/standing-orders.js'
import { stoppedKids } from './rows/stopped-kids.js'
import { randomStreams } from './rows/streams.js'
import { systemErrors } from './rows/system-errors.js'
import { time } from './rows/time.js'

export const rows: readonly Row[] = [
  ...deaths,
  ...stoppedKids,
  ...standingOrders,
  ...hiddenDeaths,
  ...processesAround,
  ...oneLie,
  ...hostileLines,
  ...randomStreams,
  ...sharedListeners,
  ...acceptErrors,
  ...systemErrors,
  ...clients,
  ...blockingHandlers,
  ...badHttpAndScgi,
  ...encryption,
  ...signals,
  ...time,
  ...restarts,
  ...activation,
  ...sockets,
  ...files,
  ...identity,
  ...control,
  ...longRuns,
].sort((a, b) => a.number - b.number)
