/** The scoreboard in a kid: notes its requests, and how busy its event loop is, where the parent can read them. */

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
  // A parent of an older release has shorter entries. A write behind the end of a file would kill the kid.
  const memory = mapFile(fd, Math.min(entryFileSize, fstatSync(fd).size - cardOffset), cardOffset)
  closeSync(fd)
  if (memory === undefined) return undefined
  const eventLoop =
    memory.byteLength < entryFileSize ? undefined : new EventLoopRecorder(memory, entrySize)
  // No client waits while the app loads.
  const loaded = () => eventLoop?.start()
  if (!notesRequests(inheritance.settings)) return { loaded }
  let entry: Entry | undefined
  // Only a kid that serves requests says so, by writing there.
  const noting = () => {
    entry ??= new Entry(memory, slowAfter !== undefined, eventLoop)
    return entry
  }
  process.on('uncaughtExceptionMonitor', () => entry?.blame(causeOfThis()?.begun ?? 0))
  whoSeeServers.push((server, isHttp) => {
    if (isHttp) notesOf(server).add(noting())
  })
  // At once, so that the parent knows of it before the first request.
  if (serves.kind === 'handler' && serves.protocol === 'scgi') noting()
  whoNoteRequests.push(({ begun, method, url, id, waited }) => {
    const place = noting().begin(begun, method, url, id, waited)
    return (status) =>
      noting().ends(place, { begun, ended: performance.now(), status, method, url })
  })
  // Those that have warmed the kid were no client's.
  return { loaded, warm: async () => forgetRequests(memory) }
}
