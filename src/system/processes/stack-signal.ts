/** The signal on which a kid writes its JavaScript stack to shared memory. Linux only. */

import { binding } from '../binding.js'

/** A real-time signal, for the same reasons as `inspectorSignal`. */
export const stackSignal = 61

/**
 * The major versions that the tests cover. src/native/stack.c calls V8 directly, and another
 * version may change a type in a way that the linker cannot see.
 */
const supportedNodeMajors = [20, 22, 24, 26]

/** Why this version of Node.js gives no stacks; undefined if it does. */
export function explainUnsupportedNode(version = process.versions.node): string | undefined {
  if (supportedNodeMajors.includes(Number.parseInt(version, 10))) return undefined
  return `preforkd takes stacks only on Node.js ${supportedNodeMajors.join(', ')}, and this is ${version}`
}

/**
 * Installs the handler that writes to `record` on the parent's signal. Where that fails there is no
 * handler, so the parent sends no signal.
 */
export function installStackSignal(record: Uint8Array, parent = process.ppid): void {
  if (explainUnsupportedNode() === undefined) binding.writeStacksAt(stackSignal, parent, record)
}
