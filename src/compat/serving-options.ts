/** Offers `server.options` of release cd861ca, which had five fields in place of `serves`. */

import type { Options } from '../options/registry.js'
import type { Command, Protocol } from '../options/serve-target.js'

/** The fields of `server.options` that `serves` has replaced. */
export interface DeprecatedServingOptions {
  /** @deprecated Use `serves.path`. */
  readonly handler: string | undefined
  /** @deprecated Use `serves.command`. */
  readonly program: Command | undefined
  /** @deprecated Use `serves.command`. */
  readonly kid: Command | undefined
  /** @deprecated Use `serves.command`. */
  readonly server: Command | undefined
  /** @deprecated Use `serves.protocol`. */
  readonly protocol: Protocol
}

const copies = new WeakMap<Options, Options & DeprecatedServingOptions>()

/** The added fields are not enumerable, so that code that lists the options sees each once. */
export function withDeprecatedServingOptions(options: Options): Options & DeprecatedServingOptions {
  let copy = copies.get(options)
  if (copy !== undefined) return copy
  const { serves } = options
  const fields: DeprecatedServingOptions = {
    handler: serves.kind === 'handler' ? serves.path : undefined,
    program: serves.kind === 'program' ? serves.command : undefined,
    kid: serves.kind === 'kid' ? serves.command : undefined,
    server: serves.kind === 'server' ? serves.command : undefined,
    protocol: serves.kind === 'handler' ? serves.protocol : 'tcp',
  }
  copy = { ...options, ...fields }
  for (const name of Object.keys(fields)) Object.defineProperty(copy, name, { enumerable: false })
  copies.set(options, Object.freeze(copy))
  return copy
}
