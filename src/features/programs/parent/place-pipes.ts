/** The parent's end of the two pipes on which a program's kid requests listeners. */

import type { OpenPipe } from '../../../parent/kids/spawn/pipes.js'
import {
  longestPlaceLine,
  type PlaceAnswer,
  type PlaceQuestion,
  parsePlaceQuestion,
} from '../places.js'
import { openRequestPipes } from './request-pipes.js'

/** `ask` settles with the answer. If the kid sends what is no question, `broke` gets a sentence that says so. */
export function pipesForPlaces(
  open: OpenPipe,
  ask: (question: PlaceQuestion) => Promise<PlaceAnswer>,
  broke: (detail: string) => void,
) {
  return openRequestPipes(open, {
    subject: 'listen request',
    maxBytes: longestPlaceLine,
    parse: parsePlaceQuestion,
    handle: ask,
    broke,
  })
}
