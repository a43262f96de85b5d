/**
 * Runs a server as a service: signals, upgrades, supervisors. This file takes the handover from the
 * old parent.
 */

import { attachToServers } from '../../parent/server/preforker.js'
import { Handover } from './system/handover.js'

attachToServers(() => ({ inherit: () => Handover.take(process.env) }))
