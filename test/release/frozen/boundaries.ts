/**
 * Types that leave the process although no entry point exports them. `source.ts` reads the members
 * of this interface; the names on the left label the lines in frozen.txt.
 */

import type { EventReport, StackReport } from '../../../src/features/admin/ctl/ctl-reports.js'
import type { KidInFull, ServerReport } from '../../../src/features/admin/report/report.js'
import type { HttpService } from '../../../src/features/http/server/http-service.js'
import type { slotOfVersion1 } from '../../../src/features/http/slot-1.js'
import type { StoreQuestion } from '../../../src/features/messages/store.js'
import type { ToldMetric } from '../../../src/features/metrics/lines.js'
import type { PlaceAnswer, PlaceQuestion } from '../../../src/features/programs/places.js'
import type { Slot } from '../../../src/kid/kernel/contract.js'
import type { Command } from '../../../src/protocol/commands.js'
import type { KidSettings } from '../../../src/protocol/kid-settings.js'
import type { Status } from '../../../src/protocol/statuses.js'

export interface Boundaries {
  'admin JSON': ServerReport | KidInFull | EventReport | StackReport
  'kid settings': KidSettings
  'slot, version 1': ReturnType<typeof slotOfVersion1>
  'slot, version 2': Slot
  'http service': HttpService
  'store request': StoreQuestion
  'metric of a kid': ToldMetric
  'listen request': PlaceQuestion['type']
  'listen response': PlaceAnswer
  'protocol command': Command['type']
  'protocol status': Status['type']
}
