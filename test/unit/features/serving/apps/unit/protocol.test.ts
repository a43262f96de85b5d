/** The validation of the requests that a unit's processes send to the parent. */

import t from 'tap'
import { parseUnitRequest } from '../../../../../../src/features/serving/apps/unit/protocol.js'
import { MAX_CONNECTION_COUNT } from '../../../../../../src/protocol/limits.js'

type Values = readonly [valid: unknown[], invalid: unknown[]]

const count: Values = [
  [0, MAX_CONNECTION_COUNT],
  [-1, MAX_CONNECTION_COUNT + 1, 0.5, '1', null],
]
const kid: Values = [[1], [0, 1.5, '1']]
const flag: Values = [
  [true, false],
  [0, 'true'],
]

const fieldsByType: Record<string, Record<string, Values>> = {
  fork: {
    socket: [
      ['a-1', 'a'.repeat(64)],
      ['', 'a/b', 'a'.repeat(65), 1],
    ],
    firstFd: count,
    index: count,
    listeners: [
      [[], [0, 1]],
      [[0, -1], 1],
    ],
  },
  spawned: {
    kid,
    pid: [
      [1, 2 ** 31 - 1],
      [0, -1, 2 ** 31],
    ],
  },
  exit: {
    kid,
    code: [
      [null, 0, 255],
      ['1', 0.5],
    ],
    signal: [
      [null, 'SIGKILL'],
      ['toString', 9, ['SIGKILL']],
    ],
    isCrash: flag,
    isReplaced: flag,
  },
  ready: { kid },
  listens: { listener: count, on: flag },
}

for (const [type, fields] of Object.entries(fieldsByType)) {
  t.test(`parseUnitRequest: every field of ${type} is required and bounded`, async (t) => {
    const entries = Object.entries(fields)
    const request = Object.fromEntries(entries.map(([name, [valid]]) => [name, valid[0]]))
    for (const [name, [valid, invalid]] of entries) {
      const isAccepted = (value: unknown) =>
        parseUnitRequest(JSON.stringify({ type, ...request, [name]: value })) !== undefined
      t.strictSame([...valid, ...invalid, undefined].filter(isAccepted), valid, name)
    }
  })
}

t.test('parseUnitRequest: rejects a line that is not a request', async (t) => {
  const lines = ['', '{', 'null', '1', '{}', '{"type":"toString"}', '{"type":["ready"],"kid":1}']
  t.strictSame(lines.filter(parseUnitRequest), [])
})
