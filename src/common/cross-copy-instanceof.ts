/**
 * Makes `instanceof` work across copies of this package, because a handler may import a different
 * copy than its kid runs.
 */

/** Call this for each class that users import. Class names must stay the same in all releases. */
export function enableCrossCopyInstanceof(
  classes: Record<string, abstract new (...args: never[]) => object>,
) {
  for (const [name, type] of Object.entries(classes)) {
    const brand = Symbol.for(`preforkd.${name}`)
    Object.defineProperty(type.prototype, brand, { value: true })
    Object.defineProperty(type, Symbol.hasInstance, {
      value(this: unknown, value: { [brand]?: boolean } | null | undefined) {
        // Use the default check for a user's subclass.
        if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
        return value?.[brand] === true
      },
    })
  }
}
