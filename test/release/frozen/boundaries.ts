/**
 * Types that leave the process although no entry point exports them. `source.ts` reads the members
 * of this interface; the names on the left label the lines in frozen.txt.
 */

import type { EventReport, StackReport } from '../../../src/cli/ctl/format-reports.js'
import type { createSlotV1 } from '../../../src/compat/kid/slot-v1.js'
import type { SlotV2 } from '../../../src/compat/kid/slot-v2.js'
import type { KidDetails, ServerReport } from '../../../src/features/admin/report/report.js'
import type { ListenerReply, ListenerRequest } from '../../../src/features/apps/listen-requests.js'
import type { HttpService } from '../../../src/features/http/server/http-service.js'
import type { StoreQuestion } from '../../../src/features/messages/protocol.js'
import type { ReportedMetric } from '../../../src/features/metrics/protocol.js'
import type { Command } from '../../../src/protocol/commands.js'
import type { KidSettings } from '../../../src/protocol/kid-settings.js'
import type { Status } from '../../../src/protocol/statuses.js'

export interface Boundaries {
  'admin JSON': ServerReport | KidDetails | EventReport | StackReport
  'kid settings': KidSettings
  'slot, version 1': ReturnType<typeof createSlotV1>
  'slot, version 2': SlotV2
  'http service': HttpService
  'store request': StoreQuestion
  'metric of a kid': ReportedMetric
  'listen request': ListenerRequest['type']
  'listen response': ListenerReply
  'protocol command': Command['type']
  'protocol status': Status['type']
}
