// A preload that holds the new parent of an upgrade until the row is over, so that the old parent
// serves throughout.

import { existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

const { PREFORKD_BEQUEST, FAULTS_GATE } = process.env
while (PREFORKD_BEQUEST !== undefined && !existsSync(FAULTS_GATE)) await setTimeout(10)
