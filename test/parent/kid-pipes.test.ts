/** Tests a kid's pipes without a kid: the test holds the kid's ends. */

import t from 'tap'
import { KidPipes } from '../../src/parent/kids/kid-pipes.js'
import { openPipe, writeText } from '../../src/system/descriptors.js'

t.test(
  "KidPipes: delivers pending statuses even if the kid's death is noticed first",
  async (t) => {
    const received: string[] = []
    const pipes = new KidPipes(
      { status: ({ type }) => void received.push(type), broke: t.fail, hangup: () => {} },
      openPipe,
    )
    const [, statusFd] = pipes.unnamedFds
    writeText(statusFd, 'accepted 1 1\ndone 1 1\n')
    pipes.start()
    pipes.reaped()
    t.strictSame(received, ['accepted', 'done'])
  },
)
