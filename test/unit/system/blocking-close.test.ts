/** Which settings of SO_LINGER are undone before a close. */

import { test } from 'tap'
import { binding } from '../../../src/system/binding.js'
import { cancelBlockingClose, close } from '../../../src/system/descriptors.js'

test('cancelBlockingClose: turns off a timeout of SO_LINGER, but keeps a reset', async (t) => {
  const fds = binding.socketPair() as [number, number]
  const staysOn = (seconds: number): boolean => {
    const linger = new Int32Array(2)
    binding.setLinger(fds[0], seconds)
    cancelBlockingClose(fds[0])
    binding.readOption(fds[0], 'SO_LINGER', new Uint8Array(linger.buffer))
    return linger[0] !== 0
  }
  t.strictSame([25, 0, -1].map(staysOn), [false, true, false])
  for (const fd of fds) close(fd)
})
