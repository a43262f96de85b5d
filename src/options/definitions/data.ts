/** The `data` option, which gives settings to a handler. No message here may show its values. */

import { UsageError } from '../../common/errors.js'
import { isStackOverflow } from '../../common/stack-overflow.js'
import type { OptionDefinitions } from '../option-definition.js'
import type { OptionKind } from '../option-kinds.js'

const maxDataMiB = 1
const maxDataBytes = maxDataMiB * 2 ** 20

/** The option's value. A function holds the JSON, so that printing the options shows no secret. */
export interface SerializedData {
  readonly getBytes: () => Uint8Array
}

/**
 * Requires `data` if its type does. The indexed access keeps TypeScript from inferring that type,
 * like `NoInfer`, which needs TypeScript 5.4.
 */
export type DataOption<KidData> = [
  undefined extends KidData ? { data?: KidData } : { data: KidData },
][KidData extends unknown ? 0 : never]

/** A part of a value that JSON would change. */
interface Loss {
  readonly path: string
  readonly description: string
}

/**
 * Ends a walk as soon as the JSON is sure to be too large. A value that repeats one list or one
 * string can have more JSON than fits into memory, or than could be visited in a lifetime.
 */
class SizeBudget {
  readonly #label: string
  #members = 0
  #characters = 0

  constructor(label: string) {
    this.#label = label
  }

  /** @throws UsageError if either total exceeds the limit in bytes */
  spend(members: number, characters: number): void {
    this.#members += members
    this.#characters += characters
    if (Math.max(this.#members, this.#characters) > maxDataBytes)
      throw new UsageError(describeLimit(this.#label))
  }
}

function describeLimit(label: string): string {
  return `${label} must be at most ${maxDataMiB} MiB as JSON`
}

/** Returns the first such part. `ancestors` are the objects that contain `value`. */
function findLoss(value: unknown, ancestors: Set<object>, budget: SizeBudget): Loss | undefined {
  const isArray = Array.isArray(value)
  // Before Object.keys, which makes a string of each index.
  if (isArray) budget.spend(value.length, 0)
  if (typeof value === 'string') budget.spend(0, value.length)
  const description = describeLoss(value, ancestors)
  if (description !== undefined) return { path: '', description }
  if (typeof value !== 'object' || value === null) return undefined
  ancestors.add(value)
  for (const key of Object.keys(value)) {
    const member = (value as Record<string, unknown>)[key]
    if (!isArray) budget.spend(1, member === undefined ? 0 : key.length)
    // JSON omits such a property, which then still reads as undefined.
    const loss = member === undefined && !isArray ? undefined : findLoss(member, ancestors, budget)
    if (loss !== undefined) return { ...loss, path: formatKey(key, isArray) + loss.path }
  }
  ancestors.delete(value)
  return undefined
}

function formatKey(key: string, isIndex: boolean): string {
  if (isIndex) return `[${key}]`
  return /^[a-z_$][\w$]*$/i.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`
}

/** Describes a value that JSON would change, whatever its members are. */
function describeLoss(value: unknown, ancestors: ReadonlySet<object>): string | undefined {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return undefined
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value)
  if (typeof value !== 'object') return value === undefined ? 'undefined' : `a ${typeof value}`
  if (ancestors.has(value)) return 'a circular reference'
  if (Array.isArray(value)) {
    const isDense = Object.keys(value).length === value.length
    return isDense ? undefined : 'an array with holes or named properties'
  }
  // Not compared with Object.prototype, because Jest runs its tests in another realm.
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    return `an instance of ${prototype.constructor?.name || 'a class'}`
  const hasSymbolKey = Object.getOwnPropertySymbols(value).some((key) =>
    Object.prototype.propertyIsEnumerable.call(value, key),
  )
  return hasSymbolKey ? 'an object with a symbol as a key' : undefined
}

function serializeData(input: unknown, label: string): Uint8Array {
  try {
    const loss = findLoss(input, new Set(), new SizeBudget(label))
    if (loss === undefined) return Buffer.from(JSON.stringify(input))
    throw new UsageError(
      `${label} must be a JSON value, but data${loss.path} is ${loss.description}`,
    )
  } catch (error) {
    if (!isStackOverflow(error)) throw error
    throw new UsageError(`${label} is too deeply nested for JSON`)
  }
}

const dataKind: OptionKind<unknown, SerializedData> = {
  // Flags and variables are visible to other users, and are stored in records and units.
  placeholder: undefined,
  isVerbatim: true,
  parse(input, label) {
    const bytes = serializeData(input, label)
    if (bytes.length <= maxDataBytes) return { getBytes: () => bytes }
    throw new UsageError(`${describeLimit(label)}, not ${bytes.length} bytes`)
  },
  format: () => '(not shown)',
}

export const dataOptionDefinitions = {
  data: {
    kind: dataKind,
    description:
      'A JSON value of up to 1 MiB, which the handler gets as kid.data. It may hold secrets. Set it in the library or in the configuration file.',
    consumers: ['parent'],
    excludes: [
      {
        options: ['app', 'program', 'kid', 'server'],
        reason: 'only a handler module has kid.data, so pass the settings with env',
      },
    ],
  },
} satisfies OptionDefinitions
