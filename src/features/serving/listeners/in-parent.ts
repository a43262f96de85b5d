/**
 * Adopts listeners from socket activation, repairs those that a kid has tampered with, and replaces
 * Unix sockets whose files were deleted. Only re-exports.
 */

export { guardListeners } from './guard/guard-listeners.js'
export { socketActivation } from './socket-activation/activation.js'
export { restoreSocketFiles } from './socket-files/restore.js'
