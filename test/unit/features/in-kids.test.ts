/** A kid loads only the features that its settings need, because each costs every kid memory. */

import { test } from 'tap'
import { inKids } from '../../../src/features/in-kids.js'
import type { KidSettings } from '../../../src/protocol/kid-settings.js'

const plain = { preload: 'off', sticky: 'off', blocking: 'off', proxyProtocol: 'off' }
const handler = (protocol: string) => ({ serves: { kind: 'handler', protocol } })
const app = { serves: { kind: 'app' } }
const program = { serves: { kind: 'program' } }

const featuresOf = (settings: object) =>
  inKids.filter(([isNeeded]) => isNeeded({ ...plain, ...settings } as KidSettings))

test('kid features: a setting loads its feature only in the kids that can use it', async (t) => {
  const sticky = { sticky: 'on' }
  for (const [kid, setting, added] of [
    [handler('http'), sticky, 1],
    [app, sticky, 1],
    [{ ...app, primaryPid: 7 }, sticky, 0],
    [handler('scgi'), sticky, 0],
    [{ serves: { kind: 'program', protocol: 'http' } }, sticky, 0],
    [handler('tcp'), handler('http'), 1],
    [handler('tcp'), handler('scgi'), 1],
    [handler('tcp'), { blocking: 'on' }, 1],
    [app, { inheritsStdout: true }, 1],
    [program, { debugger: {} }, 1],
  ] as const) {
    const difference = featuresOf({ ...kid, ...setting }).length - featuresOf(kid).length
    t.equal(difference, added, JSON.stringify([kid, setting]))
  }
})
