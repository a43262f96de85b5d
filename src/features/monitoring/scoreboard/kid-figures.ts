/**
 * The layout of a kid's figures: single numbers that every built-in kid has, whatever it serves.
 * They start at 0, and nothing resets them. docs/dev/design.md shows how to add one.
 */

import { readUntrustedNumber } from '../../../system/event-loop.js'
import { RecordLayout } from './record-layout.js'

const layout = new RecordLayout()

/** The index of each figure in a Float64Array. */
export const kidFigureIndex = {
  /** 1 if the kid has no status codes, and counts how its connections have ended instead. */
  countsConnections: layout.addNumbers(),
  goodConnections: layout.addNumbers(),
  failedConnections: layout.addNumbers(),
  neutralConnections: layout.addNumbers(),
  abandonedConnections: layout.addNumbers(),
  /** One bit for each recent connection that was not abandoned, set if it failed. */
  connectionHistory: layout.addNumbers(),
  /** When the last of those ended, in epoch milliseconds. */
  lastConnectionEndedAt: layout.addNumbers(),
} as const

export const kidFiguresSizeBytes = layout.sizeBytes

/** The parsed figures. Each is from 0 to `Number.MAX_SAFE_INTEGER`, and may have a fraction. */
export type KidFigures = Readonly<Record<keyof typeof kidFigureIndex, number>>

/** Parses the figures. The kid may have written anything, and may be writing right now. */
export function readKidFigures(bytes: Buffer): KidFigures {
  const figures = Object.entries(kidFigureIndex).map(([name, index]) => [
    name,
    readUntrustedNumber(bytes, index),
  ])
  return Object.fromEntries(figures)
}
