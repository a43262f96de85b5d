/**
 * The kid's side of the scoreboard: records its requests and event loop activity in memory that the
 * parent reads.
 */

import { closeSync, fstatSync } from 'node:fs'
import { whoNoteRequests } from '../../kid/kernel/requests.js'
import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { mapFile } from '../../system/descriptors.js'
import { EventLoopRecorder } from '../../system/event-loop.js'
import { causeOfThis } from '../http/causes.js'
import { notesOf, whoSeeServers } from '../http/notes.js'
import { entryFileSize, entrySize, notesRequests } from './entry.js'
import { Entry, forgetRequests } from './kid/scoreboard-entry.js'

export function attach({ inheritance }: OwnKid): KidFeature | undefined {
  const { cardFd, cardOffset = 0, slowAfter, serves } = inheritance.settings
  const fd = cardFd as number
  // An older parent's file is shorter, and a write beyond its end would kill the kid with SIGBUS.
  const memory = mapFile(fd, Math.min(entryFileSize, fstatSync(fd).size - cardOffset), cardOffset)
  closeSync(fd)
  if (memory === undefined) return undefined
  const eventLoop =
    memory.byteLength < entryFileSize ? undefined : new EventLoopRecorder(memory, entrySize)
  // Start measuring after the app has loaded, because no client waits for that.
  const loaded = () => eventLoop?.start()
  if (!notesRequests(inheritance.settings)) return { loaded }
  let entry: Entry | undefined
  // Created lazily, because writing the version marks this kid as one that records requests.
  const noting = () => {
    entry ??= new Entry(memory, slowAfter !== undefined, eventLoop)
    return entry
  }
  process.on('uncaughtExceptionMonitor', () => entry?.blame(causeOfThis()?.begun ?? 0))
  whoSeeServers.push((server, isHttp) => {
    if (isHttp) notesOf(server).add(noting())
  })
  // Create it now, so that the parent knows before the first request.
  if (serves.kind === 'handler' && serves.protocol === 'scgi') noting()
  whoNoteRequests.push(({ begun, method, url, id, waited }) => {
    const place = noting().begin(begun, method, url, id, waited)
    return (status) =>
      noting().ends(place, { begun, ended: performance.now(), status, method, url })
  })
  // Warm-up requests did not come from clients, so reset the counters.
  return { loaded, warm: async () => forgetRequests(memory) }
}
