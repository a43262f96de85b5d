/** When a kid sends the status `failure`. */

import { test } from 'tap'
import { TestKid } from './test-kid.js'

function failTwice(kid: TestKid): string {
  kid.loop.reportFailure()
  kid.loop.reportFailure()
  return kid.take('failure')
}

test('failure status: is sent at once, and once per order that brought a connection', async (t) => {
  const kid = new TestKid({ slots: 4 })
  t.equal(failTwice(kid), '', 'in the warm-up')
  kid.accept()
  t.equal(failTwice(kid), 'failure')
  kid.order('accept')
  t.equal(failTwice(kid), '', 'after an empty order')
  kid.accept()
  t.equal(failTwice(kid), 'failure')
})
