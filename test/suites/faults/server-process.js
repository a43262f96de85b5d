// Runs a library server for fault tests, with the options in argv[2]. The test controls it over
// Node's IPC channel.

import { openSync, readdirSync, readlinkSync, readSync } from 'node:fs'
import { createService } from '../../../dist/service.js'

const { options, tell } = JSON.parse(process.argv[2])
const events = ['spawn', 'idle', 'kill', 'gone', 'lost', 'shed', 'overload', 'stop', ...tell]

/** The interval at which event loop stalls are measured. */
const sampleIntervalMs = 5
const stalls = { largest: 0, spawning: 0 }
// Open it now, because a row may exhaust our file descriptors later.
const schedstat = openSync('/proc/thread-self/schedstat')
const schedstatBuffer = Buffer.alloc(200)
let spawned = false
let last = { at: performance.now(), queued: queued() }

/** The total milliseconds that this thread has waited for a CPU, which do not count as stalls. */
function queued() {
  const length = readSync(schedstat, schedstatBuffer, 0, schedstatBuffer.length, 0)
  return Number(schedstatBuffer.toString('latin1', 0, length).split(' ')[1]) / 1e6
}

const stallTimer = setInterval(() => {
  const now = { at: performance.now(), queued: queued() }
  const stall = now.at - last.at - sampleIntervalMs - (now.queued - last.queued)
  const kind = spawned ? 'spawning' : 'largest'
  stalls[kind] = Math.max(stalls[kind], stall)
  spawned = false
  last = now
}, sampleIntervalMs)

const descriptors = () => readdirSync('/proc/self/fd')

// By now the IPC channel and everything that Node.js opens lazily are open.
const initialFds = descriptors()
// The new parent of an upgrade has no IPC channel, and needs none.
const isNewParent = process.env.PREFORKD_BEQUEST !== undefined
const service = await createService({ configure: () => options })
const { server } = service
for (const name of events) {
  server.on(name, (told = {}) => {
    if (name === 'spawn') spawned = true
    if (process.connected) process.send({ event: name, at: Date.now(), told })
  })
}

const commands = {
  status: () => ({ ...server.status(), descriptors: descriptors().length, stalls }),
  stop: (graceful) => service.stop({ graceful }),
  reload: (changes) => server.reload({ ...options, ...changes }),
  resize: (by) => server.resize(by),
  /** Blocks the event loop, as other code in an embedding program might. */
  hold: (ms) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
}

process.on('message', async ({ number, deed, argument }) => {
  try {
    process.send({ number, value: (await commands[deed](argument)) ?? null })
  } catch (error) {
    process.send({ number, error: error.message })
  }
})
const stopOnDisconnect = () => service.stop({ graceful: false }).catch(() => {})
process.on('disconnect', stopOnDisconnect)
// The test process may have exited while we were loading.
if (!process.connected && !isNewParent) stopOnDisconnect()

/**
 * Lists leaked file descriptors. It waits a little, because the kids' output pipes close just after
 * the stop.
 */
async function extra() {
  for (let i = 0; i < 200 && descriptors().length > initialFds.length; i++) {
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
  if (descriptors().length <= initialFds.length) return []
  return descriptors().flatMap((fd) => (initialFds.includes(fd) ? [] : describeFd(fd)))
}

function describeFd(fd) {
  try {
    return [`${fd} -> ${readlinkSync(`/proc/self/fd/${fd}`)}`]
  } catch {
    // That fd belonged to readdirSync itself.
    return []
  }
}

try {
  await service.run()
} catch (error) {
  console.error(`preforkd: ${error.message}`)
  process.exitCode = error.exitCode ?? 70
}
clearInterval(stallTimer)
const end = { status: server.status(), extra: await extra(), stalls }
if (process.connected) process.send({ end })
// The process must now exit by itself; if it does not, preforkd has leaked a handle.
process.channel?.unref()
