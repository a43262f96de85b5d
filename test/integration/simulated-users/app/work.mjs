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
export function writeJournal(what, number = 0, at = now()) {
  writeSync(journal, `${at.toFixed(3)} ${process.pid} ${what} ${number}\n`)
}

/** Records an accepted connection, before its first request. */
export function recordAccept(socket) {
  writeJournal('accepted', socket.remotePort)
}

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds))

/** Blocks the event loop without using a CPU. */
function block(milliseconds) {
  writeJournal('blocks')
  Atomics.wait(cell, 0, 0, milliseconds)
  writeJournal('turns')
}

/** The response body: the request's ID, the checksum of its body, and `size` more bytes. */
export function responseBody(id, sum, size) {
  return Buffer.concat([Buffer.from(`${id} ${sum}\n`), Buffer.alloc(size, `${id} `)])
}

/**
 * Serves `/ID?blocks=MS&waits=MS&size=BYTES&parts=N`, or exits the process. Settles when the
 * response has closed.
 */
export async function serve(request, response) {
  const { pathname, searchParams } = new URL(request.url, 'http://localhost')
  const id = Number(pathname.slice(1))
  const param = (name) => Number(searchParams.get(name) ?? 0)
  writeJournal('begins', id)
  const closed = new Promise((resolve) => response.once('close', resolve))
  try {
    const hash = createHash('sha1')
    for await (const part of request) hash.update(part)
    writeJournal('works', id)
    if (searchParams.has('exits')) {
      writeJournal('exits')
      process.exit(1)
    }
    if (param('blocks') > 0) block(param('blocks'))
    if (param('waits') > 0) await sleep(param('waits'))
    const body = responseBody(id, hash.digest('hex'), param('size'))
    const parts = Math.max(1, param('parts'))
    const length = Math.ceil(body.length / parts)
    for (let i = 0; i < parts - 1 && !response.destroyed; i++) {
      response.write(body.subarray(i * length, (i + 1) * length))
      await sleep(5)
    }
    writeJournal('answers', id)
    response.end(body.subarray((parts - 1) * length))
  } catch {
    // The client disconnected before it had sent the whole body.
    response.destroy()
  }
  await closed
  writeJournal('ends', id)
}

writeJournal('up', 0)
writeJournal('born', 0, now() - process.uptime() * 1000)
