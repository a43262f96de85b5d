/** A fake service manager that receives sd_notify datagrams on a socket path, like systemd. */

import { binding } from '../../../src/system/binding.js'
import { close, read } from '../../../src/system/descriptors.js'
import { negatedErrno } from '../../../src/system/errno.js'

/** Each call of `next` returns one message, or undefined if none is pending. */
export function fakeServiceManager(path: string) {
  const fd = binding.datagramSocket()
  if (binding.bindUnix(fd, path) !== 0) throw new Error(`cannot bind ${path}`)
  const buffer = Buffer.alloc(8192)
  return {
    next(): string | undefined {
      const length = read(fd, buffer)
      if (length === negatedErrno('EAGAIN')) return undefined
      if (length < 0) throw new Error(`read: ${length}`)
      return buffer.toString('utf8', 0, length)
    },
    close: () => close(fd),
  }
}
