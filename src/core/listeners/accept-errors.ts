/** Classifies accept() errors. Shared by kids and the parent. */

/**
 * The cause of a failed accept(), which determines the reaction:
 * - `nothing`: the backlog is empty, or the client aborted the connection. This is normal.
 * - `kid`: this kid is out of file descriptors. It is drained and replaced.
 * - `system`: the whole system is short of a resource. The listener backs off.
 * - `listener`: the kid's fd is no longer a listening socket. The kid is killed.
 */
type AcceptErrorClass = 'nothing' | 'kid' | 'system' | 'listener'

/*
 * Linux reports pending network errors of the new socket through accept(); accept(2) says to treat
 * them like EAGAIN. EPERM comes from a firewall rule. Other systems report ECONNABORTED if the
 * client has disconnected.
 */
const errorClassesByErrno: Record<string, AcceptErrorClass> = {
  EAGAIN: 'nothing',
  EWOULDBLOCK: 'nothing',
  EINTR: 'nothing',
  ECONNABORTED: 'nothing',
  ECONNRESET: 'nothing',
  EPROTO: 'nothing',
  EPERM: 'nothing',
  ENETDOWN: 'nothing',
  ENETUNREACH: 'nothing',
  EHOSTDOWN: 'nothing',
  EHOSTUNREACH: 'nothing',
  ENONET: 'nothing',
  ENOPROTOOPT: 'nothing',
  EOPNOTSUPP: 'nothing',
  // On Linux, EOPNOTSUPP and ENOTSUP have the same number, and Node.js reports it as ENOTSUP.
  ENOTSUP: 'nothing',
  ETIMEDOUT: 'nothing',
  EMFILE: 'kid',
  ENFILE: 'system',
  ENOBUFS: 'system',
  ENOMEM: 'system',
  EBADF: 'listener',
  EINVAL: 'listener',
  ENOTSOCK: 'listener',
}

/**
 * Classifies an errno name. An unknown one counts as `system`: the listener backs off and the error
 * is logged, but no kid is killed.
 */
export function classifyAcceptError(code: string): AcceptErrorClass {
  return errorClassesByErrno[code] ?? 'system'
}

/** Whether the errno means that the backlog is empty. */
export function meansEmptyBacklog(code: string): boolean {
  return code === 'EAGAIN' || code === 'EWOULDBLOCK'
}

/** Whether accept() can be retried immediately, because the error affected only one connection. */
export function canRetryAccept(code: string): boolean {
  return errorClassesByErrno[code] === 'nothing' && !meansEmptyBacklog(code)
}
