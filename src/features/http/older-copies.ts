/**
 * Gives `kid` objects a version 1 `Slot`, for apps that import an older preforkd/http than their
 * kid runs.
 */

import { slotOf } from '../../kid/kernel/contract.js'
import { slot1OfKid } from '../../kid/kernel/handler/shared-names.js'
import { KidHandle } from '../../kid/kernel/loop/kid-handle.js'
import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { slotOfVersion1 } from './slot-1.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  const { shedAfter } = inheritance.settings
  Object.defineProperty(KidHandle.prototype, slot1OfKid, {
    get(this: KidHandle) {
      const slot = slotOf(this)
      const value = slot && slotOfVersion1(slot, shedAfter)
      // Cache the adapter on the instance.
      Object.defineProperty(this, slot1OfKid, { value })
      return value
    },
  })
  return {}
}
