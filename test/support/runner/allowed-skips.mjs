/**
 * The reasons for which CI may skip a test even as root. A missing program is not among them: add
 * its package to `.ci/run`.
 */

const faultFacilities = '(memory groups|process groups|guarded pipes|next pid)'

const allowedSkips = [
  // Input that is not part of the project.
  /^no public probes: /,
  // It needs Node.js 22, so it is not a dev dependency.
  /^kubernetes-models not installed$/,
  // The version of Node.js or of Linux.
  /^this Node\.js /,
  /^this kernel /,
  /^needs (schedstat|TCP_INFO|pidfds|SO_PEERCRED|socket filters)$/,
  // What a container may deny to root.
  /^this host denies /,
  /^makes no control group: /,
  /^no network (namespaces|of its own):/,
  /^needs unshare(, as root)?$/,
  /^without a PID namespace$/,
  /^needs an environment without a seccomp filter$/,
  /^cannot run as nobody in a \/proc with hidepid$/,
  /^gVisor does not run here:/,
  new RegExp(`^without ${faultFacilities}( and ${faultFacilities})*$`),
]

/** @param {string} reason */
export function isAllowedSkip(reason) {
  return allowedSkips.some((pattern) => pattern.test(reason))
}
