/** Copies the listed fields of plain data, at any depth. Pure. */

/**
 * The fields of `Data` to keep. `true` keeps a primitive or an array of primitives, but never an
 * object: that needs a list of its own. The list of an array applies to each item.
 */
export type FieldList<Data> = Data extends readonly (infer Item)[]
  ? FieldList<Item>
  : Data extends object
    ? { readonly [Name in keyof Data]?: FieldList<NonNullable<Data[Name]>> }
    : true

/** What `pickFields` leaves of `Data`. */
export type Picked<Data, List> = Data extends readonly (infer Item)[]
  ? readonly Picked<Item, List>[]
  : Data extends object
    ? {
        [Name in keyof Data as Name & keyof List]: Picked<Data[Name], List[Name & keyof List]>
      }
    : Data

type AnyFieldList = true | { readonly [name: string]: AnyFieldList }

/** Returns a copy of `data` with only the fields in `list`. */
export function pickFields<Data, List extends AnyFieldList>(
  data: Data,
  list: List,
): Picked<Data, List> {
  return pickValue(data, list) as Picked<Data, List>
}

function pickValue(value: unknown, list: AnyFieldList): unknown {
  if (value === undefined || value === null) return value
  if (Array.isArray(value)) return value.map((item) => pickValue(item, list))
  // If a field has changed between a primitive and an object, its entry no longer applies.
  if (typeof value !== 'object') return list === true ? value : undefined
  if (list === true) return undefined
  const picked: Record<string, unknown> = {}
  for (const [name, field] of Object.entries(value))
    if (Object.hasOwn(list, name)) picked[name] = pickValue(field, list[name] as AnyFieldList)
  return picked
}
