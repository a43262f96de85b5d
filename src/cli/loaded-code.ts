/** Divides NODE_OPTIONS: what it loads into every process is for the kids, and the parent does without. */

import { readNodeOptions } from '../options/node-flags.js'

const loading = /^(-r|--require|--import|--(experimental-)?loader|--(inspect|debug)(-.*)?)$/

/** Without these, Node.js would not find the packages of Yarn, or not understand a configuration in TypeScript. */
const reading =
  /(^|\/)(\.pnp\.(c?js|loader\.mjs)$|(tsx|ts-node|@swc-node|@swc|@babel|esbuild-register|sucrase|jiti)(\/|$))/

/** The part of NODE_OPTIONS for the parent; undefined if that is all of it. */
export function partOfParent(nodeOptions: string): string | undefined {
  const flags = readNodeOptions(nodeOptions)
  const own = flags.filter(({ name, value = '' }) => !loading.test(name) || reading.test(value))
  return own.length === flags.length ? undefined : own.map(({ text }) => text).join(' ')
}
