/** Reads and validates results.jsonl for `preforkd herd report`. */

import { readFileSync, statSync } from 'node:fs'
import * as z from 'zod'
import { UsageError } from '../../../common/errors.js'
import { shapeNames } from '../load-shapes.js'
import {
  formatVersion,
  type MeasurementLine,
  type ResultLine,
  type RunLine,
  type TimelineLine,
  type UnavailableLine,
} from '../results.js'
import { strategyNames } from '../strategies.js'

/** A full run writes a few megabytes, so a file this large cannot be a results file. */
const maxFileBytes = 256 * 1024 ** 2

const countSchema = z.number().int().nonnegative()
const amountSchema = z.number().nonnegative()
const fractionSchema = z.number().min(0).max(1)
const kidCountSchema = z.number().int().min(1).max(64)
const nullableAmount = amountSchema.nullable()
const strategySchema = z.enum(strategyNames)
const shapeSchema = z.enum(shapeNames)
const textSchema = z.string().max(10_000)
const pairsSchema = z.array(z.tuple([amountSchema, amountSchema]))

const runSchema = z.object({
  type: z.literal('run'),
  format: countSchema.optional(),
  version: textSchema,
  startedAt: textSchema,
  machine: z.object({ cpu: textSchema, cores: countSchema, memoryBytes: amountSchema }),
  kernel: textSchema,
  node: textSchema,
  commit: textSchema.nullable(),
  options: z.object({
    kids: z.array(kidCountSchema),
    rounds: countSchema,
    seconds: amountSchema,
    shapes: z.array(shapeSchema),
    strategies: z.array(strategySchema),
    clients: countSchema,
    rate: amountSchema,
    seed: z.number(),
    quick: z.boolean(),
  }),
}) satisfies z.ZodType<RunLine>

const measurementSchema = z
  .object({
    type: z.literal('measurement'),
    round: countSchema,
    order: countSchema,
    strategy: strategySchema,
    shape: shapeSchema,
    kids: kidCountSchema,
    seconds: amountSchema,
    connections: countSchema,
    failed: countSchema,
    perSecond: amountSchema,
    latencyUs: z.object({
      p50: nullableAmount,
      p90: nullableAmount,
      p99: nullableAmount,
      p999: nullableAmount,
      max: nullableAmount,
    }),
    histogram: pairsSchema,
    perConnection: z.object({
      emptyAccepts: nullableAmount,
      waits: nullableAmount,
      kidSwitchesVoluntary: amountSchema,
      kidSwitchesInvoluntary: amountSchema,
      parentSwitchesVoluntary: amountSchema,
      parentSwitchesInvoluntary: amountSchema,
      kidCpuUs: nullableAmount,
      parentCpuUs: nullableAmount,
      kidRunDelayUs: nullableAmount,
      parentRunDelayUs: nullableAmount,
    }),
    kidsAccepted: z.array(countSchema).max(64),
    jain: fractionSchema,
    jainExpected: fractionSchema,
    largestShare: fractionSchema,
    neverUsed: countSchema,
    drain: z
      .object({
        bursts: countSchema,
        lastReplyMs: z.object({ p50: amountSchema, p90: amountSchema, max: amountSchema }),
        curve: pairsSchema,
      })
      .nullable(),
    queueDepth: pairsSchema,
    overflows: countSchema,
    drops: countSchema,
    client: z.object({
      cpuUsPerConnection: amountSchema,
      busy: amountSchema,
      saturated: z.boolean(),
    }),
    threads: z.enum(['main', 'all']),
    warnings: z.array(textSchema),
  })
  .refine((line) => line.kidsAccepted.length <= line.kids, {
    message: 'more kids accepted than exist',
    path: ['kidsAccepted'],
  }) satisfies z.ZodType<MeasurementLine>

const unavailableSchema = z.object({
  type: z.literal('unavailable'),
  strategy: strategySchema,
  reason: textSchema,
}) satisfies z.ZodType<UnavailableLine>

const timelineSchema = z
  .object({
    type: z.literal('timeline'),
    strategy: strategySchema,
    kids: kidCountSchema,
    wakes: z
      .array(z.tuple([countSchema, amountSchema, z.union([z.literal(0), z.literal(1)])]))
      .max(10_000),
  })
  .refine(({ kids, wakes }) => wakes.every(([kid]) => kid < kids), {
    message: 'a kid number is out of range',
    path: ['wakes'],
  }) satisfies z.ZodType<TimelineLine>

const lineSchema = z.discriminatedUnion('type', [
  runSchema,
  measurementSchema,
  unavailableSchema,
  timelineSchema,
])

/**
 * Reads a results file.
 * @throws UsageError that names the file and, for an invalid record, the line
 */
export function readResults(file: string): [RunLine, ...ResultLine[]] {
  let content: string
  try {
    const { size } = statSync(file)
    if (size > maxFileBytes)
      throw new UsageError(`${file} is larger than 256 MiB, so it cannot be a herd results file`)
    content = readFileSync(file, 'utf8')
  } catch (error) {
    if (error instanceof UsageError) throw error
    throw new UsageError(`cannot read ${file}: ${(error as NodeJS.ErrnoException).code}`)
  }
  return parseResults(content, file)
}

/**
 * Parses the content of a results file. `file` is used only in error messages.
 * @throws UsageError
 */
export function parseResults(content: string, file: string): [RunLine, ...ResultLine[]] {
  const lines = content.split('\n')
  // Every line ends with a newline, so the last element is either empty or a truncated line.
  if (lines.at(-1) === '') lines.pop()
  const [first, ...rest] = lines.map((line, i) => parseLine(line, i + 1, file))
  if (first === undefined) throw new UsageError(`${file} is empty: there are no results to draw`)
  if (first.type !== 'run') {
    throw new UsageError(`${file}, line 1: the first line must be the run, not a ${first.type}`)
  }
  const secondRunIndex = rest.findIndex(({ type }) => type === 'run')
  if (secondRunIndex !== -1) {
    throw new UsageError(
      `${file}, line ${secondRunIndex + 2}: a second run; each run needs its own file`,
    )
  }
  return [first, ...rest]
}

function parseLine(line: string, number: number, file: string): ResultLine {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch {
    throw new UsageError(`${file}, line ${number} is truncated or not JSON`)
  }
  if (((value as Partial<RunLine> | null)?.format ?? 0) > formatVersion) {
    throw new UsageError(
      `${file} was written by a later release of preforkd: use that release to draw it`,
    )
  }
  const parsed = lineSchema.safeParse(value)
  if (parsed.success) return parsed.data
  const [issue] = parsed.error.issues
  const fieldPath = issue?.path.join('.') ?? ''
  const subject = fieldPath === '' ? 'it' : fieldPath
  throw new UsageError(
    `${file}, line ${number} is not a valid result: ${subject}: ${issue?.message ?? 'is invalid'}`,
  )
}
