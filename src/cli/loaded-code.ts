/**
 * Splits NODE_OPTIONS: preloaded modules and debuggers are meant for the kids, so the parent runs
 * without them.
 */

import { readNodeOptions } from '../options/node-flags.js'

const loading = /^(-r|--require|--import|--(experimental-)?loader|--(inspect|debug)(-.*)?)$/

/**
 * Loaders that the parent still needs, to resolve Yarn PnP packages or to read a TypeScript
 * configuration file.
 */
const reading =
  /(^|\/)(\.pnp\.(c?js|loader\.mjs)$|(tsx|ts-node|@swc-node|@swc|@babel|esbuild-register|sucrase|jiti)(\/|$))/

/** Returns the part of NODE_OPTIONS that applies to the parent, or undefined if all of it does. */
export function partOfParent(nodeOptions: string): string | undefined {
  const flags = readNodeOptions(nodeOptions)
  const own = flags.filter(({ name, value = '' }) => !loading.test(name) || reading.test(value))
  return own.length === flags.length ? undefined : own.map(({ text }) => text).join(' ')
}
