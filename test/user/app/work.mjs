/**
 * The request handler that all apps here share. A request describes the work to do, and the app
 * records in a journal when it began, blocked and ended. So the test knows what was running while a
 * client waited.
 */

import { createHash } from 'node:crypto'
import { openSync, writeSync } from 'node:fs'

const journal = openSync(process.env.JOURNAL, 'a')
const cell = new Int32Array(new SharedArrayBuffer(4))

/** Milliseconds on a monotonic clock that all processes on this machine share. */
const now = () => Number(process.hrtime.bigint()) / 1e6

/** Appends one line to the journal, synchronously so that it survives a kill. */
export function note(what, number = 0, at = now()) {
  writeSync(journal, `${at.toFixed(3)} ${process.pid} ${what} ${number}\n`)
}

/** Records an accepted connection, before its first request. */
export function meet(socket) {
  note('accepted', socket.remotePort)
}

const pass = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds))

/** Blocks the event loop without using a CPU. */
function block(milliseconds) {
  note('blocks')
  Atomics.wait(cell, 0, 0, milliseconds)
  note('turns')
}

/** The response body: the request's ID, the checksum of its body, and `size` more bytes. */
export function answerTo(id, sum, size) {
  return Buffer.concat([Buffer.from(`${id} ${sum}\n`), Buffer.alloc(size, `${id} `)])
}

/**
 * Serves `/ID?blocks=MS&waits=MS&size=BYTES&parts=N`, or exits the process. Settles when the
 * response has closed.
 */
export async function serve(request, response) {
  const { pathname, searchParams } = new URL(request.url, 'http://localhost')
  const id = Number(pathname.slice(1))
  const asked = (name) => Number(searchParams.get(name) ?? 0)
  note('begins', id)
  const over = new Promise((resolve) => response.once('close', resolve))
  try {
    const hash = createHash('sha1')
    for await (const part of request) hash.update(part)
    note('works', id)
    if (searchParams.has('exits')) {
      note('exits')
      process.exit(1)
    }
    if (asked('blocks') > 0) block(asked('blocks'))
    if (asked('waits') > 0) await pass(asked('waits'))
    const body = answerTo(id, hash.digest('hex'), asked('size'))
    const parts = Math.max(1, asked('parts'))
    const length = Math.ceil(body.length / parts)
    for (let i = 0; i < parts - 1 && !response.destroyed; i++) {
      response.write(body.subarray(i * length, (i + 1) * length))
      await pass(5)
    }
    note('answers', id)
    response.end(body.subarray((parts - 1) * length))
  } catch {
    // The client disconnected before it had sent the whole body.
    response.destroy()
  }
  await over
  note('ends', id)
}

note('up', 0)
note('born', 0, now() - process.uptime() * 1000)
