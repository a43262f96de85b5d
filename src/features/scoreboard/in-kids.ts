/**
 * The kid's side of the scoreboard: records its requests and event loop activity in memory that the
 * parent reads.
 */

import { closeSync, fstatSync } from 'node:fs'
import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { requestObservers } from '../../kid/runtime/requests.js'
import { mapFile } from '../../system/descriptors.js'
import { EventLoopRecorder } from '../../system/event-loop.js'
import { currentConnectionContext } from '../http/async-context.js'
import {
  clientClosedStatus,
  requestObserversOf,
  serverObservers,
} from '../http/request-observers.js'
import { entryFileSize, entrySize, eventLoopRecordEnd, recordsRequests } from './entry.js'
import { EntryWriter, resetRequestCounts } from './kid/entry-writer.js'
import { OutcomeWriter } from './kid/outcome-writer.js'
import { classifyStatus } from './outcomes.js'

export function attach({ inheritance }: KidProcess): KidFeature | undefined {
  // `cardFd` and `cardOffset` locate the entry. The names pass between releases.
  const { cardFd, cardOffset = 0, slowAfter, serves } = inheritance.settings
  const fd = cardFd as number
  // An older parent's file is shorter, and a write beyond its end would kill the kid with SIGBUS.
  const memory = mapFile(fd, Math.min(entryFileSize, fstatSync(fd).size - cardOffset), cardOffset)
  closeSync(fd)
  if (memory === undefined) return undefined
  const eventLoop =
    memory.byteLength < eventLoopRecordEnd ? undefined : new EventLoopRecorder(memory, entrySize)
  // Start measuring after the app has loaded, because no client waits for that.
  const startEventLoop = () => eventLoop?.start()
  if (!recordsRequests(inheritance.settings)) return { loaded: startEventLoop }
  const outcomes = memory.byteLength < entryFileSize ? undefined : new OutcomeWriter(memory)
  let entry: EntryWriter | undefined
  // Created lazily, because writing the version marks this kid as one that records requests.
  const getEntry = () => {
    entry ??= new EntryWriter(memory, slowAfter !== undefined, eventLoop)
    return entry
  }
  process.on('uncaughtExceptionMonitor', () =>
    entry?.blame(currentConnectionContext()?.requestStartedAt ?? 0),
  )
  serverObservers.push((server, isHttp) => {
    if (!isHttp) return
    requestObserversOf(server).add(getEntry())
    if (outcomes !== undefined) requestObserversOf(server).add(outcomes)
  })
  // Create it now, so that the parent knows before the first request.
  if (serves.kind === 'handler' && serves.protocol === 'scgi') getEntry()
  requestObservers.push(({ begun, method, url, id, waited }) => {
    const recordIndex = getEntry().begin(begun, method, url, id, waited)
    const request = outcomes?.begin(begun, method, url)
    return (status) => {
      const ended = performance.now()
      getEntry().onResponseEnd(recordIndex, { begun, ended, status, method, url })
      if (request)
        outcomes?.end(
          request,
          status === clientClosedStatus ? undefined : classifyStatus(status),
          ended,
        )
    }
  })
  // Warm-up requests did not come from clients, so reset the counters.
  const warm = async () => {
    resetRequestCounts(memory)
    outcomes?.reset()
  }
  return { loaded: startEventLoop, warm }
}
