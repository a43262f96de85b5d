/**
 * Computes a world's key for deduplication, from everything that determines what can happen next.
 * Ever-growing numbers are replaced by their rank, and times by their distance from now.
 */

import { Connection } from '../../../src/kid/runtime/loop/connection.js'
import { parseCommand } from '../../../src/protocol/commands.js'
import { parseStatus } from '../../../src/protocol/statuses.js'
import { rangeStarts, type World } from './world.js'

/**
 * Fields that only accumulate, or that decide nothing while the pool is fixed and no kid is
 * replaced.
 */
const ignoredFields = new Set([
  'settings',
  'rules',
  'client',
  'counters',
  'numbers',
  'lastStepAt',
  'wokeAt',
  'starvationCheckedAt',
  'creditedPauseMs',
  'spawnRate',
  'budget',
  'misbehaviorBudget',
  'traffic',
  'served',
  'acceptedCount',
  'dequeuedCount',
  'accepted',
  'acceptedAtLastEmpty',
  'lastSpawnAt',
  'total',
  'expiresAt',
  'hasAccepted',
  'killReason',
  'crashLoop',
  'outage',
  'since',
  'startedAt',
  'spawnedAt',
  'startupMs',
  'establishedSize',
  'enlargesPool',
  // It matters only after a failure, and these kids have none.
  'previouslyUsedAt',
  // Only the terms of a drain depend on them, and these kids get none.
  'drainTimeoutMs',
  'isExitAwaited',
  'hasDrainingKids',
  // A record's position already identifies it.
  'number',
])

/** Fields that only determine when a kid is pinged. */
const pingFields = new Set(['lastStatusAt', 'nextBlockedCheckAt', 'answeredPingSentAt'])

/** Times that are further in the past are equivalent. Pings need a longer horizon. */
const horizonMs = { usually: -150, ifPinged: -2_500 }

export function stateKey(world: World): string {
  const { arePinged } = world
  const maxAgeMs = arePinged ? horizonMs.ifPinged : horizonMs.usually
  const { parent, kids, backlogs, now } = world
  const kidStates = [...kids.values()].map((kid) => {
    const { isUp, isAlive, isDone, isLeaving, scheduler, connections, loop, number } = kid
    const { commandPipe, statusPipe, checkPhaseCounts } = kid.io
    return {
      isUp,
      isAlive,
      isDone,
      isLeaving,
      connections: [...connections],
      scheduler,
      detached: kid.detachedConnections.size,
      isStopped: world.stopped.has(number),
      isMisbehaving: world.misbehaving.has(number),
      fails: world.failing.get(number),
      isUrgent: loop.statusWriter.isReportUrgent,
      knows: loop.backlogPolledAt === now && loop.hadBacklog,
      toDo: checkPhaseCounts,
      times: world.timersOf(number).map(({ at }) => at),
      orders: commandPipe.bufferedText.split('\n').map(parseCommand),
      statuses: statusPipe.bufferedText.split('\n').map(parseStatus),
    }
  })
  const sequenceNumbers = new Set<number>()
  const collect = (value: unknown): void => {
    if (typeof value === 'number') {
      if (value >= rangeStarts.seq && Number.isFinite(value) && !isTime(value))
        sequenceNumbers.add(value)
    } else if (value instanceof Map) for (const entry of value.values()) collect(entry)
    else if (value instanceof Connection) collect(schedulerView(value))
    else if (typeof value === 'object' && value !== null) {
      for (const [name, each] of Object.entries(value)) if (!ignoredFields.has(name)) collect(each)
    }
  }
  collect(parent.state)
  collect(kidStates)
  const ranks = new Map(
    [...sequenceNumbers].sort((a, b) => a - b).map((number, rank) => [number, rank]),
  )
  const parts: (string | number)[] = [
    ...backlogs.map(({ length }) => length),
    parent.simulatedIo.immediates.length,
  ]
  const writeValue = (value: unknown): void => {
    if (typeof value === 'number') {
      if (isTime(value)) parts.push('t', Math.max(maxAgeMs, value - now))
      else parts.push(ranks.get(value) === undefined ? value : `#${ranks.get(value)}`)
    } else if (value instanceof Map) {
      for (const entry of value.values()) writeValue(entry)
      parts.push(';')
    } else if (value instanceof Connection) writeValue(schedulerView(value))
    else if (typeof value === 'object' && value !== null) {
      for (const [name, each] of Object.entries(value)) {
        if (!ignoredFields.has(name) && (arePinged || !pingFields.has(name))) writeValue(each)
      }
      parts.push(',')
    } else parts.push(String(value))
  }
  writeValue(parent.state)
  writeValue(parent.simulatedIo.alarmAt)
  writeValue(kidStates)
  return parts.join(' ')
}

/** The part of a connection that the slot scheduler knows. */
function schedulerView({
  seq,
  runningWork,
  waitingWork,
  reportedState,
  ...flags
}: Connection): object {
  const { hasReportedLabel, hasStartedNewWork, isInChangedList } = flags
  return {
    seq,
    works: runningWork,
    waits: waitingWork.length,
    reportedState,
    hasReportedLabel,
    hasStartedNewWork,
    isInChangedList,
  }
}

function isTime(value: number): boolean {
  return value >= rangeStarts.time / 2 && value < rangeStarts.fresh / 2
}
