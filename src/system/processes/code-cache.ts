/**
 * V8's code cache for the kid bundle, which saves each kid of an app from parsing it.
 *
 * V8 runs a code cache without verifying it. So it never comes from disk or from a kid: the parent
 * compiles the bundle, and appends the cache to its sealed copy in memory.
 */

import { compileFunction } from 'node:vm'

/** The bundle is the body of a function with these parameters. */
export const bundleParameters = ['module', 'exports', 'require', '__filename']

/** Precedes the cache, in base64. It is a comment, so the file is still a script for other kids. */
export const codeCacheMarker = '\n//# codeCache='

/**
 * Whether a kid with these flags of its own would reject the parent's cache. Any V8 flag has that
 * effect, but only the heap limits are common.
 */
export function rejectsCodeCache(nodeArgs: readonly string[]): boolean {
  return nodeArgs.some((arg) => /^--max[-_](old|semi)[-_]space[-_]size/.test(arg))
}

/** The text to append to the bundle. A kid that rejects the cache parses the source. */
export function createCodeCacheComment(source: string): string {
  const { cachedData } = compileFunction(source, bundleParameters, { produceCachedData: true })
  return cachedData === undefined ? '' : codeCacheMarker + cachedData.toString('base64')
}
