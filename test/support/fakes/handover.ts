/** What an old parent without any kid hands over in an upgrade. */

import type { HandoverState } from '../../../src/features/operations/service/system/handover-format.js'

export const handoverState: HandoverState = {
  firstKid: 1,
  workers: 0,
  oldKids: { ports: [], areServing: false },
}
