/** Finds the threads that may be waiting on a listener. */

import { countEpollWatchers, readWaitChannels } from '../../../system/processes/wait-channels.js'

/** What an idle process waits for. */
export interface Waiters {
  /** The kernel function in which its main thread sleeps. */
  readonly channel: string
  /** How many of its threads can be waiting on the listener, at most. */
  readonly count: number
  /** The threads among which they are. /proc does not show which thread uses which epoll. */
  readonly threads: readonly number[]
}

const epollChannel = /ep_poll|epoll/
/** /proc does not show the descriptors of these calls. The last is accept() on a Unix socket. */
const otherSocketChannel = /poll|select|io_cqring|accept|skb_wait_for_more_packets/

/** Reads the waiters of a process, which should be asleep. */
export function readWaiters(pid: number, listenerInodes: readonly number[]): Waiters {
  return selectWaiters(pid, readWaitChannels(pid), countEpollWatchers(pid, listenerInodes))
}

/**
 * Leaves out threads that wait for a lock, a timer or an unrelated epoll. A request may well wake a
 * whole thread pool, but not needlessly. Pure.
 */
export function selectWaiters(
  pid: number,
  channelByThread: ReadonlyMap<number, string>,
  epollWatchers: number,
): Waiters {
  const inEpoll: number[] = []
  const others: number[] = []
  for (const [thread, channel] of channelByThread) {
    if (epollChannel.test(channel)) inEpoll.push(thread)
    else if (otherSocketChannel.test(channel)) others.push(thread)
  }
  return {
    channel: channelByThread.get(pid) ?? '',
    count: others.length + Math.min(inEpoll.length, epollWatchers),
    threads: epollWatchers === 0 ? others : [...inEpoll, ...others],
  }
}

/** The threads to compare with each other: none in a process with a single waiter. */
export function listRivalThreads({ count, threads }: Waiters): readonly number[] {
  return count > 1 ? threads : []
}
