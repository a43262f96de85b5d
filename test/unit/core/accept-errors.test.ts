/** Tests the classification of accept() errors. */

import t from 'tap'
import { canRetryAccept, classifyAcceptError } from '../../../src/core/listeners/accept-errors.js'

const errnosByClass = {
  nothing:
    'EAGAIN EWOULDBLOCK EINTR ECONNABORTED ECONNRESET EPROTO EPERM ENETDOWN ENETUNREACH EHOSTDOWN ' +
    'EHOSTUNREACH ENONET ENOPROTOOPT EOPNOTSUPP ETIMEDOUT',
  kid: 'EMFILE',
  system: 'ENFILE ENOBUFS ENOMEM EUNKNOWN EWHATEVER',
  listener: 'EBADF EINVAL ENOTSOCK',
}

for (const [name, codes] of Object.entries(errnosByClass)) {
  t.test(
    `accept errors: the errnos of class "${name}" are classified and retried correctly`,
    async (t) => {
      for (const code of codes.split(' ')) {
        t.equal(classifyAcceptError(code), name, code)
        const again = name === 'nothing' && code !== 'EAGAIN' && code !== 'EWOULDBLOCK'
        t.equal(canRetryAccept(code), again, `whether accept() is retried after ${code}`)
      }
    },
  )
}

t.test('accept errors: an unknown errno counts as a system error', async (t) => {
  t.equal(classifyAcceptError('ECONSTRUCTOR'), 'system')
})
