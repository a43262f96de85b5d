/** The tests that need more than POSIX, which `npm run suite -- posix` and macOS skip. */

const testsByRequirement: Readonly<Record<string, readonly RegExp[]>> = {
  'the length of a queue': [
    /^graceful overload: clients wait at no cost to the parent/,
    /^shedAfter: clients wait that long/,
    /^shedAfter: a request that waits in its kid/,
    /^shedAfter: an upload on a kept-alive connection/,
    /^app: holds more WebSockets than the default maxDetached/,
    /^a new client and one that is kept are served in turns/,
    /^blocking: with several slots, a kid accepts a batch/,
    /^standing order, a blocking handler: the next connection is accepted without a new order/,
    // Two kids get standing orders only if two clients are known to wait.
    /^order of events: (a handler|an app) with (8 slots|client limits)/,
  ],
  'the time when data has come (TCP_INFO)': [
    /^one copy: an app that answers nothing/,
    /^restart: runs .closes, .half-closes, .waits of the writes/,
    /^a request that (waits|has waited) behind one that blocks/,
    /^skipGone on: a TCP client that has reset is skipped/,
    /^skipGone on: a request that waits for a slot/,
    /^stop: awaits a query that follows a startup query \(tls\)/,
    /^keep-alive: a request that waited behind a (slow|blocking) one/,
    /^keep-alive: a local client whose requests often wait briefly/,
    /^drain: the log names the work that was cut off/,
    /^kid\.waited: is the time/,
    /^app: idle TCP clients release their slots/,
    /^async context: data that has waited for a slot/,
    /^app: is signaled once no client waits for a response/,
    /^stop: clients of a subscription without recent traffic/,
    // The time between a request and its FIN shows that the client has given up.
    /^SCGI with blocking (on|off): kid\.gone fires for a FIN well after/,
    /^newest-first mode(?!, HTTP\/2)/,
    /^order of events: (in newest-first mode|a parked TCP connection)/,
  ],
  'the round-trip time of a client (TCP_INFO)': [
    /^keep-alive: an exported function gets the long timeout/,
    /^proxy keep-alive: the default is longer for a local proxy/,
    /^proxy keep-alive: Fastify's default stays, with a warning behind a proxy/,
    /^proxy keep-alive: an idle socket has no timeout/,
    /^proxy keep-alive: (a refused upload is closed|idle connections give way)/,
  ],
  'the length of a send queue': [
    /^(reload|stop): a raw connection is not quiet while the kernel holds its output/,
    /^stop: a raw client that never takes its output/,
    /^drain: a reload of one copy logs what the kernel has yet to send/,
    /^--single reload: logs once how many responses are left to the kernel/,
  ],
  'memory files (memfd_create)': [/^library: a preload can read the files of a stack trace/],
  RWF_NOWAIT: [/^log: a lone line wakes no thread/],
  'socket filters': [/^stop: a client that connects meanwhile is served or refused/],
  'news of a client that has ended its side (POLLRDHUP)': [
    /^skipGone: HTTP clients that reset or gave up in the backlog are skipped/,
    /^connections_failed_total counts the failures of a blocking handler/,
  ],
  'the credentials of a peer (SO_PEERCRED)': [/^inetd-style program: the UCSPI variables/],
  'handles of processes (pidfd)': [
    /^a kid that (makes its parent trace it|dies while another)/,
    // The parent takes a stack trace through a pidfd.
    /^(hang|ready)Timeout: the log has the source line/,
    /^hangTimeout: (the stack of a TypeScript app|after a build in place)/,
    /^a briefly blocked kid continues, and no inspector is opened/,
    /^KidStack: /,
    /^slowAfter: (a slow request is logged while it runs|the log says that a kid was in native)/,
  ],
}

/** The reason to skip a test; false if it should run. */
export function posixSkipReason(title: string): string | false {
  if (process.platform === 'linux' && process.env.PREFORKD_POSIX_ONLY !== '1') return false
  const requirementEntry = Object.entries(testsByRequirement).find(([, tests]) =>
    tests.some((test) => test.test(title)),
  )
  return requirementEntry === undefined ? false : `needs ${requirementEntry[0]}`
}
