// A memcached-compatible server. This program keeps the cache, and its kids parse the protocol.
// Run it with: node --import tsx examples/memcached/server.mts

import { createPreforker } from 'preforkd'
import type { Item, Messages, Settings } from './types.mjs'

/** Together with `maxValueBytes`, this bounds the memory. */
const maxItems = 1_000
/** The protocol takes a larger expiry for a Unix time. */
const maxRelativeSeconds = 30 * 24 * 60 * 60

const server = createPreforker<Settings, Messages>({
  handler: new URL('./handler.mts', import.meta.url),
  listen: process.env.LISTEN ?? '127.0.0.1:11211',
  kids: 2,
  // Clients keep their connections, so each kid needs many slots, and idle ones are closed.
  slots: 500,
  socketTimeout: '5m',
  // A client may close its side while the answer to its last command is still on its way.
  allowHalfOpen: 'on',
  messages: 'on',
  data: { version: '1.0.0', maxValueBytes: 100_000 },
})

const cache = new Map<string, { item: Item; expiresAt: number }>()

function findItem(key: string): Item | undefined {
  const entry = cache.get(key)
  return entry !== undefined && entry.expiresAt > Date.now() ? entry.item : undefined
}

function toExpiryTime(exptime: number): number {
  if (exptime === 0) return Number.POSITIVE_INFINITY
  return exptime * 1000 + (exptime > maxRelativeSeconds ? 0 : Date.now())
}

server.answer('get', ({ data: key }) => findItem(key))

server.answer('store', ({ data: { command, key, item, exptime } }) => {
  const exists = findItem(key) !== undefined
  if (command === (exists ? 'add' : 'replace')) return false
  // A Map keeps the order of insertion, so its first key is the one that was stored longest ago.
  cache.delete(key)
  cache.set(key, { item, expiresAt: toExpiryTime(exptime) })
  const [oldestKey] = cache.keys()
  if (cache.size > maxItems && oldestKey !== undefined) cache.delete(oldestKey)
  return true
})

server.answer('delete', ({ data: key }) => findItem(key) !== undefined && cache.delete(key))

server.on('message', (message) => {
  if (message.type === 'rejected') console.log(`kid ${message.kid} rejected: ${message.data}`)
})

process.on('SIGUSR2', async () => {
  const { answers } = await server.askAll('countCommands')
  for (const [kid, count] of answers) console.log(`kid ${kid} has served ${count} commands`)
})
process.on('SIGHUP', () => server.reload().catch(console.error))
process.on('SIGINT', () => server.stop())
process.on('SIGTERM', () => server.stop())

await server.start()
await server.closed
