/**
 * Splits NODE_OPTIONS: preloaded modules and debuggers are meant for the kids, so the parent runs
 * without them.
 */

import { isPreloadFlag, parseNodeOptions } from '../options/node-flags.js'

const inspectorFlagPattern = /^--(inspect|debug)(-.*)?$/

/**
 * Loaders that the parent still needs, to resolve Yarn PnP packages or to read a TypeScript
 * configuration file.
 */
const requiredLoaderPattern =
  /(^|\/)(\.pnp\.(c?js|loader\.mjs)$|(tsx|ts-node|@swc-node|@swc|@babel|esbuild-register|sucrase|jiti)(\/|$))/

/** Returns the part of NODE_OPTIONS that applies to the parent, or undefined if all of it does. */
export function parentNodeOptions(nodeOptions: string): string | undefined {
  const flags = parseNodeOptions(nodeOptions)
  const parentFlags = flags.filter(
    ({ name, value = '' }) =>
      !(isPreloadFlag(name) || inspectorFlagPattern.test(name)) ||
      requiredLoaderPattern.test(value),
  )
  return parentFlags.length === flags.length
    ? undefined
    : parentFlags.map(({ text }) => text).join(' ')
}
