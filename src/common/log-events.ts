/**
 * The catalog of log events: the values of the field `event`, which every line of preforkd has for
 * machines to match. A name is `subject.what_happened`, and stays once it is released. Messages
 * are for people, and may be reworded. `npm run docs` puts the levels and notes into log.md.
 *
 * A kid's lines reach the log mixed with those of its app, which may have events of its own. So the
 * events that preforkd logs in a kid have a prefix. The parent's events need none: only its lines
 * lack the field `stream`, which a kid cannot remove.
 */

export const kidEventPrefix = 'preforkd.'

/** A server needs only the type. `preforkd logs` tells preforkd's lines from an app's by this list. */
export const logEvents = [
  'server.ready', // info
  'server.start_failed', // error: Only in a log file. Otherwise the command prints the reason.
  'server.start_retrying', // error
  'server.start_output', // warn: The output of a kid that failed, before a retry.
  'server.parked', // info
  'server.finished', // info: The last kid has ended, and `autoRestart` is off.
  'server.failed', // error: For example, a kid exited with code 125.
  'server.stop_delayed', // info
  'server.stopping_gracefully', // info
  'server.stopping_immediately', // info
  'server.stop_waiting', // info
  'server.interrupt_waiting', // info: A second Ctrl-C stops at once.
  'server.stop_incomplete', // error: A killed kid does not end.
  'server.stopped', // info

  'parent.stalled', // warn: It was suspended, starved or blocked. No kid is killed for that.
  'parent.orphans_reaped', // info
  'parent.hook_failed', // error
  'parent.event_listener_failed', // error
  'parent.unhandled_rejection', // error: Usually from the configuration file.
  'parent.internal_error', // error: A bug that does not stop the server.

  'kid.up', // debug
  'kid.spawn_failed', // error: Out of memory, processes or file descriptors.
  'kid.start_slow', // warn: Not ready after 10 s, or a required port is not open yet.
  'kid.not_listening', // warn: After a minute. The app may need `listen: 'off'`.
  'kid.start_timed_out', // warn: It missed `readyTimeout`.
  'kid.draining', // info: Normal. If frequent, raise the limit that it names, or `maxSpare`.
  'kid.idle_connections_closed', // info: Too many draining kids held only idle connections.
  'kid.blocked', // warn
  'kid.suspended', // warn: It is stopped by a signal and missed a timeout, but may resume.
  'kid.predraining', // info: One copy keeps serving until its earlier work has ended.
  'kid.overdue', // warn: A kid with one slot is past `maxAge`, but its connection is open.
  'kid.killed', // warn, info: `reason` is a kill reason of protocol.md.
  'kid.exited', // debug
  'kid.finished', // info: It exited with code 0, and is restarted.
  'kid.crashed', // warn: SIGKILL "from the kernel" is the OOM killer, otherwise another process.
  'kid.restart_delayed', // info
  'kid.unreaped', // error: It is stuck in the kernel, or being traced.
  'kid.output_closed', // warn: Too many children outlived their kids. The oldest gets SIGPIPE.
  'kid.shutdown_requested', // info
  'kid.shutdown_refused', // warn: See `kidShutdown`.

  'order.sent', // trace
  'order.status_received', // trace

  'pool.grown', // info
  'pool.full', // warn: Raise `slots` or `maxKids`, or find out why requests are slow.
  'pool.task_limited', // warn
  'pool.held_back', // warn: See autoscaling in capacity.md.
  'pool.resized', // info
  'pool.resize_refused', // warn: The app runs as one copy, or forks its own workers.
  'pool.start_failures', // error: The code on disk does not start. Restore it and reload.
  'pool.crash_loop', // error
  'pool.frozen', // info: The code on disk was rejected.
  'pool.unfrozen', // info

  'app.one_copy', // info
  'app.copies_failing', // error: The app cannot run twice, or opens an address not in `listen`.

  'cluster.detected', // info
  'cluster.pool_size_ignored', // warn: The app forks its own workers.
  'cluster.start_failed', // warn: The app's workers crashed during startup.

  'connections.lost', // error, warn, info: A kid died. The previous line has the cause.
  'connections.shed', // warn: By `shedAfter`, `overload: 'abrupt'` or an outage.
  'connections.cut', // info: They exceeded a limit.
  'connections.refused', // warn: `reason` is `allowFrom` or `maxPerClient`.
  'connections.unserved', // warn: A stop ran out of time, or could not start a kid.

  'request.slow', // warn: `slowAfter` is checked once per second.

  'overload.started', // warn: `clients` has the addresses that hold the most slots, if known.
  'overload.clients', // warn: The same addresses, if they are known only later.
  'overload.clients_giving_up', // warn: The newest requests are served first. Add capacity.
  'overload.writes_abandoned', // warn: Clients give up on writes, which keep their order.
  'overload.slots_exhausted', // warn: Event loops were under 30% busy for 3 s.
  'overload.queue_order_changed', // debug: `on` means newest first.
  'overload.ended', // warn

  'listener.port_variable_used', // info
  'listener.port_variable_ignored', // info: `PORT` is not a port number.
  'listener.owner_only', // info: Only the server's user can connect.
  'listener.loopback_only', // warn: Only the container can connect. If intended, set `listen`.
  'listener.opened', // info: A shared address that `server.ready` did not name.
  'listener.unused', // debug: The app has closed its server.
  'listener.activation_unused', // warn
  'listener.address_not_changed', // warn: Stop and start the server.
  'listener.accept_failed', // warn: Accepting pauses.
  'listener.contended', // warn: Another process accepts from the socket.
  'listener.backlog_unreliable', // warn
  'listener.tampered', // error: A kid changed the shared socket. See security.md.
  'listener.file_missing', // error: Reload to recreate the Unix socket.
  'listener.reopened', // info
  'listener.reopen_failed', // error

  'reload.started', // info
  'reload.completed', // info
  'reload.refused', // error: The configuration is unreadable or invalid. No kid was started.
  'reload.failed', // error
  'reload.restart_required', // warn

  'canary.started', // info
  'canary.passed', // info
  'canary.promoted', // info
  'canary.inconclusive', // warn, info: Accepted without enough evidence. It warns if it did worse.
  'canary.aborted', // info

  'release.link_changed', // info
  'release.link_followed', // info: New kids start from the new target without a reload.
  'release.directory_replaced', // warn
  'release.rolled_back', // info

  'upgrade.waiting', // info: For a reload or a scheduled run.
  'upgrade.started', // info
  'upgrade.draining_old_kids', // info: They exit first, because `reloadStep` is 0.
  'upgrade.start_slow', // warn: The new parent is not up after 10 s.
  'upgrade.completed', // info: `heir` is the new parent's pid.
  'upgrade.old_parent_draining', // info
  'upgrade.old_parent_stopping', // info: A stop was passed on to it.
  'upgrade.old_parent_remains', // warn: A stop no longer waits for it.
  'upgrade.change_dropped', // warn: A reload, rollback or upgrade reached the old parent. Repeat it.
  'upgrade.refused', // error: Upgrades are off, or a supervisor would interfere.
  'upgrade.failed', // error
  'upgrade.node_removed', // warn

  'config.env_overridden', // warn: Another source hides a new value.
  'config.env_stale', // warn: The configuration file failed to load again.
  'config.env_withheld', // warn: Kids run as another user. Set what they need in `env`.
  'config.command_changed', // warn
  'config.option_ignored', // warn: It needs `createService` or another setting.

  'memory.pool_limited', // warn: Add memory, or set `maxKids`.
  'memory.short_for_reload', // warn: Set `reloadStep: 0`.
  'memory.max_rss_reached', // info
  'memory.max_rss_backoff', // warn
  'memory.heap_rising', // warn: A cache is filling, or the app leaks.
  'memory.reserve_used', // warn: Raise `--max-old-space-size`, unless the app leaks.
  'memory.running_out', // warn: The named function leaks, or the app needs a higher limit.
  'memory.leak_guard_backoff', // warn
  'memory.replacement_blocked', // warn

  'messages.to_kids_dropped', // warn: They were not read, or were too long for a handler.
  'messages.from_kids_dropped', // warn: Kids send too fast.
  'messages.unhandled', // warn: `process.send` has no listener.
  'metrics.refused', // warn: `/metrics` lacks values of the app's `metric`.

  'store.values_lost', // warn: In an upgrade.
  'store.requests_unanswered', // warn: The new parent hangs, so the old values were used.

  'schedule.next_run', // info
  'schedule.exhausted', // warn
  'schedule.time_zone_ignored', // warn: `TZ` in `env` affects only the job. Set `timeZone`.
  'schedule.run_started', // info
  'schedule.run_skipped', // warn
  'schedule.run_finished', // info
  'schedule.run_interrupted', // warn
  'schedule.run_failed', // error

  'watch.file_changed', // info
  'watch.limit_reached', // warn
  'watch.polling', // warn: Without inotify, it checks once a second.

  'admin.listening', // info
  'admin.command_received', // info: `by` says who sent it.
  'admin.request_failed', // error: A bug in preforkd.
  'admin.socket_unavailable', // info: Set `control`.
  'admin.socket_session_only', // info: The socket may vanish at logout.
  'admin.socket_recreated', // info
  'admin.socket_recreate_failed', // debug

  'log.lines_dropped', // error, warn
  'log.records_hidden', // info: Logged once, unless `logLevel` is set.
  'log.reopened', // info
  'log.reopen_failed', // error
  'log.rotation_failed', // error
  'log.redirect_failed', // warn: A daemon's own stdout and stderr do not reach the log.

  'access_log.lines_dropped', // warn
  'access_log.reopened', // info
  'access_log.reopen_failed', // error
  'access_log.rotation_failed', // error

  'debugger.waiting', // info
  'debugger.parent_only', // info: A breakpoint in a kid needs `inspectKids`.

  'security.running_as_root', // warn: Set `user`.
  'security.path_writable', // warn: Kids can change a file that root loads.
  'security.debugger_exposed', // warn: Other machines can run code in your kids.
  'security.allow_from_empty', // warn: No client is refused for its address.

  'tls.certificate_not_valid', // warn

  'host.degraded', // warn
  'host.fd_limit_low', // warn
  'host.untested', // warn

  'systemd.notify_failed', // warn
  'systemd.notify_ignored', // warn: Set `NotifyAccess=all`.
  'systemd.notify_unsupported', // warn: `NOTIFY_SOCKET` is a vsock address.

  'supervisor.ready', // info
  'supervisor.command_received', // debug
  'supervisor.reload_refused', // error
  'supervisor.server_stopped', // info: It is not restarted.
  'supervisor.server_restarting', // error
  'supervisor.server_failed', // error: It stays down until a reload or `start NAME`.
  'supervisor.server_skipped', // warn: It runs outside the list, which leaves it alone.

  // Logged in a kid.
  'preforkd.app.awaiting_listen', // info: The file exports an app, and has not listened for 3 s.
  'preforkd.app.finished', // info: It runs again at the next reload.
  'preforkd.app.not_listening', // warn: It closed its last server 10 s ago, and still has work.
  'preforkd.app.unexpected_listen', // warn: Only this kid serves the address.
  'preforkd.listener.not_shared', // warn: Add the address to `listen`.
  'preforkd.listener.limit_reached', // warn: Too many shared ports. See limits.md.
  'preforkd.listener.dropped', // warn: After a wait, the reload continues without this port.
  'preforkd.handler.failed', // error
  'preforkd.handler.aborted', // debug: By a disconnect or `kid.signal`.
  'preforkd.handler.missing_end', // warn: No `socket.end()`. Logged once per kid.
  'preforkd.handler.response_lost', // warn: Logged once per kid and cause.
  'preforkd.handler.listener_leak', // warn: Remove listeners from `kid.signal`. Once per kid.
  'preforkd.handler.protocol_mismatch', // warn: Add `--protocol http`.
  'preforkd.handler.warm_up_failed', // warn
  'preforkd.connection.failed', // debug
  'preforkd.connection.abandoned', // debug
  'preforkd.connection.count_failed', // error: `maxPerClient` got no file lock. Once per kid.
  'preforkd.detached.status_failed', // error
  'preforkd.detached.terminate_failed', // error
  'preforkd.http.request_failed', // error: It gets a 500, unless its response was complete.
  'preforkd.http.response_aborted', // error
  'preforkd.http.upgrade_failed', // error
  'preforkd.http.keep_alive_too_short', // warn: The proxy may answer 502.
  'preforkd.scgi.request_refused', // debug: Its header is invalid or late.
  'preforkd.scgi.client_failed', // debug
  'preforkd.tls.handshake_failed', // info, debug
  'preforkd.proxy_protocol.refused', // info, debug: The header is missing, invalid or untrusted.
  'preforkd.sticky.unavailable', // warn
  'preforkd.sticky.relay_failed', // warn, info
  'preforkd.program.spawn_failed', // error
  'preforkd.program.exited', // warn, debug
  'preforkd.program.killed', // warn, info
  'preforkd.shutdown.timed_out', // warn: A step was cut short.
  'preforkd.shutdown.work_unfinished', // warn
  'preforkd.shutdown.background_ended', // info: Names the work that was still running.
  'preforkd.shutdown.clients_waiting', // info: Every 4 s while one copy drains.
  'preforkd.shutdown.awaiting_response', // info: A write has had no reply for 4 s.
  'preforkd.shutdown.left_to_kernel', // info: `responses` counts those still being sent.
  'preforkd.shutdown.work_check_failed', // error
  'preforkd.shutdown.close_failed', // error
  'preforkd.shutdown.cluster_failed', // error
  'preforkd.shutdown.signal_listener_failed', // error
  'preforkd.shutdown.teardown_failed', // error
  'preforkd.shutdown.exit_hook_failed', // error: The final report of metrics failed.
  'preforkd.messages.send_failed', // warn
  'preforkd.metrics.report_failed', // warn
  'preforkd.metrics.not_shared', // warn: `shareMetrics` has no effect in a handler.
  'preforkd.access_log.lines_dropped', // warn: The parent did not read them in time.
  'preforkd.access_log.not_http', // warn
  'preforkd.debugger.listening', // info
  'preforkd.debugger.port_in_use', // info: The previous kid still has it.
  'preforkd.debugger.closing', // info
  'preforkd.node.untested', // warn: Its internals differ. Update preforkd, or change Node.js.
] as const

export type LogEvent = (typeof logEvents)[number]

/** The fields of one of preforkd's own log lines. */
export interface LogFields {
  readonly event: LogEvent
  readonly [field: string]: unknown
}

/** A message for someone else to log. */
export interface LogMessage {
  readonly event: LogEvent
  readonly message: string
}

type LogMethod = (fields: LogFields, message: string) => void

/** A pino logger, as preforkd's own code sees it: a line without an event does not compile. */
export interface EventLogger {
  level: string
  isLevelEnabled(level: string): boolean
  readonly trace: LogMethod
  readonly debug: LogMethod
  readonly info: LogMethod
  readonly warn: LogMethod
  readonly error: LogMethod
}
