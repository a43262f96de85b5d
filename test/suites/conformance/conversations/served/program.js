// A program that has the connection as its stdin and stdout.

import { readSync, writeSync } from 'node:fs'
import { idLength, respondBlocking } from './respond.js'

function read(most) {
  const buffer = Buffer.alloc(most)
  return buffer.subarray(0, readSync(0, buffer))
}

function write(data) {
  for (let at = 0; at < data.length; ) at += writeSync(1, data, at)
}

try {
  respondBlocking(read(idLength), { read, write })
} catch {
  process.exitCode = 1
}
