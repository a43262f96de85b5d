/**
 * Tests that `instanceof` works across copies of the package, because a handler may import a
 * different copy than its kid runs.
 */

import t from 'tap'

type Class = abstract new () => object

const classes = [
  ['ipc', 'Channel'],
  ['ipc', 'ChannelError'],
  ['blocking', 'BlockingConnection'],
  ['blocking', 'ConnectionError'],
  ['blocking', 'ConnectionTimeout'],
  ['scgi', 'ScgiClientError'],
] as const

for (const [entry, name] of classes) {
  t.test(
    `instanceof: ${name} of preforkd/${entry} matches instances from another copy of the package`,
    async (t) => {
      const moduleUrl = new URL(`../../../dist/${entry}.js`, import.meta.url).href
      const [one, other] = (await Promise.all(
        ['one', 'other'].map(async (copy) => (await import(`${moduleUrl}?${copy}`))[name]),
      )) as [Class, Class]
      t.not(one, other)
      t.ok(Object.create(other.prototype) instanceof one)
      t.notOk({} instanceof one)
      // A user's subclass must not match instances of the base class.
      abstract class UserSubclass extends one {}
      t.notOk(Object.create(other.prototype) instanceof UserSubclass)
    },
  )
}
