/** Blocks the event loop without using a CPU, so that several servers can be measured at once. */

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

export function block(milliseconds) {
  Atomics.wait(neverNotified, 0, 0, milliseconds)
}
