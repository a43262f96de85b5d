// Parses the text protocol of memcached, and asks the main program for the items. See server.mts.

import { once } from 'node:events'
import type { Handler, Kid } from 'preforkd'
import type { Messages, Settings, StoreCommand } from './types.mjs'

type CacheKid = Kid<Settings, Messages>

/** A command line, and the value that follows it in a storage command. */
interface Request {
  readonly words: readonly string[]
  readonly value: string
  /** The length of both, with their line ends. */
  readonly length: number
}

/** After such input, it is unknown where the next command starts, so the connection ends. */
class ProtocolError extends Error {}

const maxLineLength = 8_192
const storeLinePattern = /^\w+ \S{1,250} \d{1,10} -?\d{1,10} (\d+)( noreply)?$/

let commandCount = 0

export function setup(kid: CacheKid): void {
  kid.answer('countCommands', () => commandCount)
}

function isStoreCommand(word: string | undefined): word is StoreCommand {
  return word === 'set' || word === 'add' || word === 'replace'
}

/** Returns the first request of `input`, or undefined if it is not complete yet. */
function parseRequest(input: string, { maxValueBytes }: Settings): Request | undefined {
  const end = input.indexOf('\n')
  if ((end < 0 ? input.length : end) > maxLineLength) throw new ProtocolError('line too long')
  if (end < 0) return undefined
  const words = input.slice(0, end).replace(/\r$/, '').split(' ').filter(Boolean)
  if (!isStoreCommand(words[0])) return { words, value: '', length: end + 1 }
  const [, size] = storeLinePattern.exec(words.join(' ')) ?? []
  if (size === undefined) throw new ProtocolError('bad command line format')
  if (Number(size) > maxValueBytes) throw new ProtocolError('object too large for cache')
  const valueEnd = end + 1 + Number(size)
  if (input.length < valueEnd + 2) return undefined
  if (!input.startsWith('\r\n', valueEnd)) throw new ProtocolError('bad data chunk')
  return { words, value: input.slice(end + 1, valueEnd), length: valueEnd + 2 }
}

/** Yields the lines of the response. */
async function* respond({ words, value }: Request, kid: CacheKid): AsyncGenerator<string> {
  const [command, key, flags, exptime] = words
  const wantsReply = words.length < 3 || words.at(-1) !== 'noreply'
  commandCount++
  if (command === 'version') yield `VERSION ${kid.data.version}`
  else if (key === undefined) yield 'ERROR'
  else if (command === 'get') {
    for (const name of words.slice(1)) {
      const item = await kid.ask('get', name)
      if (item) yield `VALUE ${name} ${item.flags} ${item.value.length}\r\n${item.value}`
    }
    yield 'END'
  } else if (command === 'delete') {
    const existed = await kid.ask('delete', key)
    if (wantsReply) yield existed ? 'DELETED' : 'NOT_FOUND'
  } else if (isStoreCommand(command)) {
    const item = { value, flags: Number(flags) }
    const isStored = await kid.ask('store', { command, key, item, exptime: Number(exptime) })
    if (wantsReply) yield isStored ? 'STORED' : 'NOT_STORED'
  } else yield 'ERROR'
}

const handle: Handler<Settings, Messages> = async (socket, kid) => {
  let input = ''
  let isIdle = true
  // In a reload or a stop, close the connection between two commands. The client reconnects.
  const closeIfDraining = () => {
    if (kid.signal.aborted && isIdle) socket.destroySoon()
  }
  kid.signal.addEventListener('abort', closeIfDraining)
  socket.setNoDelay().setEncoding('latin1')
  try {
    // By default, leaving the loop would destroy the socket, with the last response in it.
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
      input += chunk
      isIdle = false
      for (;;) {
        const request = parseRequest(input, kid.data)
        if (request === undefined) break
        if (request.words[0] === 'quit') return
        input = input.slice(request.length)
        for await (const line of respond(request, kid)) {
          const hasRoom = socket.write(`${line}\r\n`, 'latin1')
          if (!hasRoom) await once(socket, 'drain', { signal: kid.gone })
        }
      }
      isIdle = input === ''
      if (isIdle && kid.signal.aborted) return
    }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error
    kid.send('rejected', error.message)
    socket.write(`CLIENT_ERROR ${error.message}\r\n`)
  } finally {
    kid.signal.removeEventListener('abort', closeIfDraining)
    socket.destroySoon()
  }
}

export default handle
