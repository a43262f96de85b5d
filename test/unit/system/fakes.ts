/** Makes system calls and files give results that a healthy Linux host never gives. */

import fs from 'node:fs'
import type { Test } from 'tap'
import { type Binding, binding } from '../../../src/system/binding.js'
import { negatedErrno } from '../../../src/system/errno.js'
import { replaceProperties } from '../../support/harness/replace.js'

export type Errno = Parameters<typeof negatedErrno>[0]

/** An error like those of node:fs. */
export function errnoError(code: string, path?: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code, path })
}

/** Replaces functions of the addon, like `replaceProperties`. */
export function fakeCalls(t: Test, calls: Partial<Binding>): () => void {
  return replaceProperties(t, binding, calls)
}

/** A call of the addon that fails. */
export const failsWith = (errno: Errno) => () => negatedErrno(errno)

/** A function of node:fs that fails. */
export const throwsErrno = (code: string) => (path?: unknown) => {
  throw errnoError(code, String(path))
}

/** Gives paths another content, listing or error. Other paths are read from the disk. */
export function fakeFiles(
  t: Test,
  files: Readonly<Record<string, string | readonly string[] | Error>>,
): () => void {
  const overlay =
    (read: (path: string, options: never) => unknown) => (path: string, options: never) => {
      const content = files[path] ?? read(path, options)
      if (content instanceof Error) throw content
      return content
    }
  return replaceProperties(t, fs, {
    readFileSync: overlay(fs.readFileSync),
    readdirSync: overlay(fs.readdirSync),
    readlinkSync: overlay(fs.readlinkSync),
  })
}

/** A `readOption` that returns this TCP_INFO, of which the system fills `size` bytes. */
export function returnsTcpInfo({
  sentMs = 0,
  receivedMs = 0,
  acknowledgedMs = 0,
  minRttUs = 1,
  size = 152,
}): Binding['readOption'] {
  return (_fd, _name, bytes) => {
    const info = Buffer.from(bytes.buffer).fill(0)
    // The offsets in `struct tcp_info`.
    info.writeUInt32LE(sentMs, 44)
    info.writeUInt32LE(receivedMs, 52)
    info.writeUInt32LE(acknowledgedMs, 56)
    info.writeUInt32LE(minRttUs, 148)
    return size
  }
}
