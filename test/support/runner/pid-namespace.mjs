/**
 * Confines the fault matrix when it runs as root. In a PID namespace of its own, neither a wrong
 * signal nor `ns_last_pid` can reach another process of the machine.
 */

import { spawnSync } from 'node:child_process'
import { readlinkSync } from 'node:fs'

const wrapper = [
  // The namespace ends with the caller, however that ends.
  ...['setpriv', '--pdeathsig', 'KILL'],
  ...['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'],
  // A signal to the own process group would also reach its members outside the namespace.
  'setsid',
  // The shell stays as process 1, which must reap the orphans.
  ...['sh', '-c', '"$@"; exit', 'sh'],
]

const currentNamespace = () => readlinkSync('/proc/self/ns/pid')

/** Whether `confineIfRoot` has started this process. A container's namespace has other processes. */
export function isConfined() {
  const outer = process.env.FAULTS_OUTER_NAMESPACE
  return outer !== undefined && outer !== currentNamespace()
}

/** Whether this process could signal the processes of all users. */
export function isUnconfinedRoot() {
  return process.geteuid?.() === 0 && !isConfined()
}

/**
 * Wraps a command so that it runs in a new PID namespace. Returns it unchanged if that is not
 * needed, and also if it is not possible, in which case stderr gets the reason.
 * @param {string[]} command
 * @returns {string[]}
 */
export function confineIfRoot(command) {
  if (!isUnconfinedRoot()) return command
  const [program, ...args] = wrapper
  const { status, error, stderr } = spawnSync(program, [...args, 'true'], { encoding: 'utf8' })
  if (status === 0)
    return [...wrapper, 'env', `FAULTS_OUTER_NAMESPACE=${currentNamespace()}`, ...command]
  const reason = error?.message ?? stderr.trim()
  console.error(`faults: the rows that need root are skipped without a PID namespace: ${reason}`)
  return command
}
