// The server's side of a conversation, with streams or with blocking calls. A request names its
// plan (see exchanges.ts), which is a file in $CONVERSATIONS. The record is written next to it.

import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { payload, split, Tally } from './payload.js'

/** Without a protocol, a request starts with its ID, padded to this length. */
export const idLength = 8
export const scgiHead = 'Status: 200 OK\r\n\r\n'

const ignore = () => {}
const block = (ms = 0) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

function begin(id) {
  const path = `${process.env.CONVERSATIONS}/${Number(id)}`
  const plan = JSON.parse(readFileSync(`${path}.plan`, 'utf8'))
  const record = { received: new Tally(), ending: 'open' }
  const save = (changes) => {
    writeFileSync(`${path}.new`, JSON.stringify(Object.assign(record, changes)))
    renameSync(`${path}.new`, `${path}.record`)
  }
  save()
  const answer = payload(plan.seed + 1, plan.answer)
  const halves = [answer.subarray(0, answer.length >> 1), answer.subarray(answer.length >> 1)]
  return { plan, received: record.received, save, answer, halves }
}

function fail({ failure }) {
  if (failure === 'kill') process.kill(process.pid, 'SIGKILL')
  if (failure === 'exit') process.exit(1)
  if (failure === 'throw') throw new Error('planned failure')
}

/** The ways to send an answer. Each starts in the same tick as the last chunk of the upload. */
const senders = {
  end: (output, { answer }) => void output.end(answer),

  async halves(output, { plan, halves }) {
    await new Promise((resolve) => output.write(halves[0], resolve))
    await sleep(plan.quietMs ?? 0)
    fail(plan)
    output.end(halves[1])
  },

  async 'one buffer'(output, { plan, answer }) {
    const buffer = Buffer.alloc(plan.pieceSize)
    for (const piece of split(answer, buffer.length))
      await new Promise((resolve) => output.write(buffer.subarray(0, piece.copy(buffer)), resolve))
    output.end()
  },

  pipe: (output, { plan, answer }) =>
    new Promise((resolve) => {
      Readable.from(split(answer, plan.pieceSize)).once('end', resolve).pipe(output)
    }),

  async 'pipe, then end'(output, { plan, halves }) {
    const source = new Readable({ read: ignore })
    source.pipe(output, { end: false })
    await sleep(plan.quietMs)
    source.push(halves[0])
    source.push(null)
    await sleep(3_000)
    output.end(halves[1])
  },

  pipeline: (output, { halves }) =>
    pipeline(async function* () {
      yield halves[0]
      await sleep(500)
      yield halves[1]
    }, output).catch(ignore),

  // A callback, so that an exception from a late setHeader() is an uncaught one.
  timer: (output, { plan, answer }) =>
    new Promise((resolve) => {
      setTimeout(() => {
        output.setHeader?.('x-late', 'yes')
        resolve(void output.end(answer))
      }, plan.quietMs)
    }),
}

/** Settles when the upload is read and the answer is handed over, or when the output has closed. */
function respond(conversation, input, output, onClose = (done) => output.once('close', done)) {
  const { plan, received, save } = conversation
  input.on('error', ignore)
  output.on('error', ignore)
  return new Promise((resolve, reject) => {
    onClose(() => {
      save({ ending: 'closed' })
      if (!plan.answersEarly) resolve()
    })
    let sent
    const send = () => {
      sent ??= Promise.resolve(senders[plan.send ?? 'end'](output, conversation))
      return sent
    }
    const finish = () => {
      save()
      send().then(resolve, reject)
    }
    if (plan.upload === 0 || plan.ignoresUpload) return finish()
    const onData = (chunk) => {
      received.add(chunk)
      if (received.bytes >= plan.upload) return finish()
      if (plan.answersEarly && received.bytes > plan.upload / 3) {
        save()
        send()
      }
      if (plan.readMs === undefined) return
      input.pause()
      setTimeout(() => input.resume(), (plan.readMs * chunk.length) / plan.upload)
    }
    if (plan.readsAfterMs === undefined) input.on('data', onData).resume()
    else setTimeout(() => input.on('data', onData).resume(), plan.readsAfterMs)
  })
}

/** Serves a socket without a protocol. */
export function respondRaw(socket) {
  // A `close` listener would change what `allowHalfOpen: 'auto'` does.
  const pollForClose = (done) => {
    const timer = setInterval(() => {
      if (!socket.destroyed) return
      clearInterval(timer)
      done()
    }, 250).unref()
  }
  return new Promise((resolve) => {
    socket.on('error', ignore).once('data', (chunk) => {
      const conversation = begin(chunk.subarray(0, idLength))
      if (conversation.plan.upload > 0) socket.pause().unshift(chunk.subarray(idLength))
      resolve(respond(conversation, socket, socket, pollForClose))
    })
  })
}

/** Serves a request of HTTP/1 or HTTP/2. */
export function respondHttp(request, response) {
  const conversation = begin(request.url.slice(1))
  const { status = 200, trailer } = conversation.plan
  response.statusCode = status
  if (trailer) response.addTrailers({ 'x-trailer': trailer })
  return respond(conversation, request, response)
}

export function respondScgi(env, body, out) {
  out.write(scgiHead)
  const conversation = begin(env.REQUEST_URI.slice(1))
  return new Promise((resolve, reject) => {
    respond(conversation, body, out).then(resolve, reject)
    body.once('error', (error) => {
      conversation.save({ ending: 'closed' })
      reject(error)
    })
  })
}

/** `read(most)` returns an empty buffer at the end. `flush` is for outputs that have a buffer. */
export function respondBlocking(id, { read, write, flush = ignore }) {
  const { plan, received, save, answer, halves } = begin(id)
  const readUpTo = (count) => {
    while (received.bytes < count) {
      const chunk = read(Math.min(count - received.bytes, 16_384))
      if (chunk.length === 0) throw new Error('the upload is incomplete')
      received.add(chunk)
      block(((plan.readMs ?? 0) * chunk.length) / plan.upload)
    }
  }
  const uploadSize = plan.ignoresUpload ? 0 : plan.upload
  try {
    block(plan.readsAfterMs)
    readUpTo(plan.answersEarly ? uploadSize >> 1 : uploadSize)
    if (plan.send === 'one buffer') {
      const buffer = Buffer.alloc(plan.pieceSize)
      for (const piece of split(answer, buffer.length))
        write(buffer.subarray(0, piece.copy(buffer)))
    } else if (plan.send === 'halves') {
      write(halves[0])
      flush()
      block(plan.quietMs)
      fail(plan)
      write(halves[1])
    } else write(answer)
    if (plan.answersEarly) flush()
    readUpTo(uploadSize)
  } finally {
    save({ ending: 'closed' })
  }
}
