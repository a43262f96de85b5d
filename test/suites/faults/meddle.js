// Ways in which a kid can tamper with the shared listener. Used by handler.js.

import { readdirSync } from 'node:fs'
import { binding } from '../../../.tap/src/system/binding.js'

const tamperActions = {
  blocking: (fd) => binding.setStatusFlags(fd, binding.getStatusFlags(fd) & ~binding.O_NONBLOCK),
  shut: (fd) => binding.shutdownRead(fd),
  backlog: (fd) => binding.listen(fd, 0),
  linger: (fd) => binding.setLinger(fd, 3600),
  // From now on, a client is accepted only once it sends data.
  defer: (fd) => binding.setOption(fd, 'TCP_DEFER_ACCEPT', 3600),
  connect(fd) {
    const other = binding.socket(4)
    binding.bindTcp(other, '127.0.0.1', 0)
    binding.listen(other, 1)
    binding.shutdownRead(fd)
    binding.connectTcp(fd, '127.0.0.1', binding.getSocketName(other).port)
  },
}

export function meddle(actions) {
  const listener = readdirSync('/dev/fd')
    .map(Number)
    .find((fd) => binding.getOption(fd, 'SO_ACCEPTCONN') === 1)
  if (listener === undefined) throw new Error('this kid has no listener to tamper with')
  for (const action of actions.split(',')) tamperActions[action](listener)
}
