/** The two pipes on which a program's kid asks for listeners. Only if programs listen themselves. */

import { OutputPipe } from '../../../parent/kids/output-pipe.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import { type OpenPipe, openBothWays } from '../../../parent/kids/spawn/pipes.js'
import { close, setNonBlocking, write } from '../../../system/descriptors.js'
import {
  longestPlaceLine,
  type PlaceAnswer,
  type PlaceQuestion,
  parsePlaceQuestion,
} from '../places.js'

/**
 * Opens them as `openBothWays` does. The kid gets two ends: for its questions, and for the answers. `ask` settles with the answer. If
 * the kid sends what is no question, `broke` gets a sentence that says so.
 */
export function pipesForPlaces(
  open: OpenPipe,
  ask: (question: PlaceQuestion) => Promise<PlaceAnswer>,
  broke: (detail: string) => void,
) {
  const { down, up } = openBothWays(open)
  const answerFd = down.writeFd
  setNonBlocking(answerFd, true)
  let half = ''
  let isClosed = false
  const refuse = (detail: string) => {
    questions.close()
    broke(detail)
  }
  const hear = (line: string) => {
    const question = parsePlaceQuestion(line)
    if (question === undefined) {
      refuse('malformed listen request')
      return
    }
    void ask(question).then((answer) => {
      // A kid asks one question at a time, so there is room in the pipe. If it has died, nobody waits.
      if (!isClosed) write(answerFd, Buffer.from(`${JSON.stringify(answer)}\n`))
    })
  }
  const bytes = (chunk: Buffer) => {
    const lines = (half + chunk.toString('latin1')).split('\n')
    half = lines.pop() as string
    if (half.length > longestPlaceLine) refuse('listen request is too long')
    else for (const line of lines) hear(Buffer.from(line, 'latin1').toString())
  }
  const questions = new OutputPipe({ bytes, isFlood: () => false }, () => up)
  const end = () => {
    if (isClosed) return
    isClosed = true
    questions.close()
    close(answerFd)
  }
  return {
    kidFds: [up.writeFd, down.readFd] as const,
    start() {
      close(down.readFd)
      questions.start()
    },
    abandon() {
      close(down.readFd)
      questions.abandon()
      end()
    },
    reaped: end,
  } satisfies KidPart & { kidFds: readonly number[] }
}
