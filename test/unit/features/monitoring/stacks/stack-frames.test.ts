/** Which frames of a kid's stack are shown, and how. */

import { test } from 'tap'
import {
  describeBlockingFrame,
  formatFrames,
  formatLateFrames,
  isEventLoopEntry,
} from '../../../../../src/features/monitoring/stacks/stack-frames.js'

const format = (...files: string[]) =>
  formatFrames(files.map((file) => ({ name: '', file, line: 1, column: 2 }))).map((text) =>
    text.replace(/:1:2$/, ''),
  )
const [app, library, node] = ['/app/a.js', '/app/node_modules/l/l.js', 'node:fs']
const own = '/app/node_modules/preforkd/dist/kid.cjs'

test('formatFrames: shows frames of Node.js and preforkd only if there are no others', async (t) => {
  t.strictSame(format(node, '', library, app, own), [library, app])
  t.strictSame(format(node, own), [node])
  t.strictSame(format(own), [own])
})

test("formatFrames: a deep stack keeps the app's frames", async (t) => {
  t.strictSame(format(...Array(30).fill(library), app), [...Array(19).fill(library), app])
})

test('formatFrames: shows paths instead of URLs, and bounds each frame', async (t) => {
  t.strictSame(format('file:///a%20b.js', 'file://host/a.js'), ['/a b.js', 'file://host/a.js'])
  t.strictSame(formatFrames([{ name: 'f', file: app, line: 3, column: 4 }]), [`f (${app}:3:4)`])
  const longest = 'x'.repeat(296)
  t.strictSame(format(longest, `y${longest}`), [longest, `...${longest}`])
})

test("describeBlockingFrame: adds the app's frame if it is not the innermost", async (t) => {
  t.equal(describeBlockingFrame([app, '/app/b.js']), app)
  t.equal(describeBlockingFrame([library, node]), library)
  t.equal(describeBlockingFrame([node, library, app]), `${node}, called by ${app}`)
})

test('formatLateFrames: marks what ran next, and drops it if none of it is the app', async (t) => {
  const timers = { name: 'processTimers', file: 'node:internal/timers', line: 1, column: 2 }
  const next = { name: 'next', file: '/app.js', line: 3, column: 4 }
  t.strictSame(formatLateFrames([timers, timers]), [])
  t.equal(
    describeBlockingFrame(formatLateFrames([next, timers])),
    'native code, and went on in next (/app.js:3:4)',
  )
  t.strictSame([[timers], [next], [timers, timers]].map(isEventLoopEntry), [true, false, false])
})
