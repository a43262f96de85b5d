/** The ways in which people write a handler. Each tries to send `wholeAnswer`. */

import { once } from 'node:events'
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { PassThrough, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { finished, pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'

export const wholeAnswer = 'abc'

const noop = () => {}
const work = () => sleep(100)
const upload = (socket: Socket) => once(socket.resume(), 'end')

async function* rows(answer = wholeAnswer) {
  for (const row of answer) {
    yield row
    await work()
  }
}

const source = (answer?: string) => Readable.from(rows(answer))

function failingSource(): Readable {
  const stream = new PassThrough().on('error', noop)
  stream.write('a')
  void work().then(() => stream.destroy(new Error('EIO')))
  return stream
}

/** Pauses for longer than the leak timeout. */
function quietFeed(): Readable {
  const feed = new PassThrough()
  feed.write('a')
  void sleep(40_000).then(() => feed.end('bc'))
  return feed
}

type Style = (socket: Socket) => unknown

/** Starts after the FIN of a client that half-closes, and then returns. */
const late =
  (style: Style): Style =>
  (socket) =>
    socket.resume() && work().then(() => style(socket))
/** Returns before that FIN. */
const early =
  (style: Style): Style =>
  (socket) =>
    style(socket.on('data', noop))

const pipe: Style = (socket) => source().pipe(socket)
const pipeFailing: Style = (socket) => failingSource().pipe(socket)
const pipeQuiet: Style = (socket) => quietFeed().pipe(socket)
const pipeWithoutEnd: Style = (socket) => source().pipe(socket, { end: false })
const pipeWithTrailer =
  (delayMs: number): Style =>
  (socket) =>
    source('ab')
      .on('end', () => sleep(delayMs).then(() => socket.end('c')))
      .pipe(socket, { end: false })

export const styles = {
  'end at once': (socket) => socket.end(wholeAnswer),
  'await data': (socket) => once(socket, 'data').then(() => socket.end(wholeAnswer)),
  'work, await data': (socket) =>
    work()
      .then(() => once(socket, 'data'))
      .then(() => socket.end(wholeAnswer)),
  'await end': (socket) =>
    upload(socket)
      .then(work)
      .then(() => socket.end(wholeAnswer)),
  'await close': (socket) => socket.write(wholeAnswer) && once(socket.resume(), 'close'),
  'await finished': (socket) => socket.write(wholeAnswer) && finished(socket.resume()),
  'close listener': (socket) =>
    upload(socket.on('close', noop))
      .then(work)
      .then(() => socket.end(wholeAnswer)),
  'callback ends': early((socket) => void work().then(() => socket.end(wholeAnswer))),
  'callback writes': early((socket) => void work().then(() => socket.write(wholeAnswer))),
  'callback pipes': early((socket) => void work().then(() => pipe(socket))),
  'end listener pipes': early((socket) => socket.on('end', () => pipe(socket))),
  'text()': (socket) => text(socket).then(() => socket.end(wholeAnswer)),
  'for await, break': async (socket) => {
    for await (const _ of socket) break
    socket.write(wholeAnswer)
    socket.end()
  },
  'for await, unsent': async (socket) => {
    socket.cork()
    for await (const _ of socket) return void socket.write(wholeAnswer)
  },
  'iterator()': async (socket) => {
    for await (const _ of socket.iterator({ destroyOnReturn: false })) break
    socket.end(wholeAnswer)
  },
  readline: async (socket) => {
    for await (const _ of createInterface({ input: socket })) break
    socket.end(wholeAnswer)
  },
  'pipeline(stream)': early((socket) => pipeline(source(), socket)),
  'await end, pipeline': (socket) => upload(socket).then(() => pipeline(source(), socket)),
  'pipeline(generator)': early((socket) => pipeline(rows(), socket)),
  'early pipe': early(pipe),
  'late pipe': late(pipe),
  'early failing pipe': early(pipeFailing),
  'early fallback': early((socket) =>
    failingSource()
      .on('error', () => sleep(5_000).then(() => socket.end('bc')))
      .pipe(socket),
  ),
  'late failing pipe': late(pipeFailing),
  'early quiet feed': early(pipeQuiet),
  'late quiet feed': late(pipeQuiet),
  'early end: false': early(pipeWithoutEnd),
  'late end: false': late(pipeWithoutEnd),
  'early trailer': early(pipeWithTrailer(5_000)),
  'long job, trailer': early((socket) => {
    const job = new PassThrough().on('end', () => sleep(3_000).then(() => socket.end('c')))
    job.pipe(socket, { end: false })
    job.write('ab')
    void sleep(40_000).then(() => job.end())
  }),
  'late trailer': late(pipeWithTrailer(100)),
  'late two sources': late((socket) => {
    source('a').pipe(socket, { end: false })
    const second = new PassThrough()
    second.pipe(socket)
    void sleep(2_000).then(() => second.end('bc'))
  }),
  'late unpipe': late((socket) => {
    const feed = new PassThrough()
    feed.pipe(socket)
    feed.write(wholeAnswer)
    void work().then(() => feed.unpipe(socket))
  }),
} satisfies Record<string, Style>
