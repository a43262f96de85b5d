/**
 * The catalog of log events: the values of the field `event`, which every line of preforkd has for
 * machines to match. A name is `subject.what_happened`, and stays once it is released. Messages
 * are for people, and may be reworded. docs/reference/log.md describes each event.
 *
 * A kid's lines reach the log mixed with those of its app, which may have events of its own. So the
 * events that preforkd logs in a kid have a prefix. The parent's events need none: only its lines
 * lack the field `stream`, which a kid cannot remove.
 */

export const kidEventPrefix = 'preforkd.'

/** A server needs only the type. `preforkd logs` tells preforkd's lines from an app's by this list. */
export const logEvents = [
  'server.ready',
  'server.start_failed',
  'server.start_retrying',
  'server.start_output',
  'server.parked',
  'server.finished',
  'server.failed',
  'server.stop_delayed',
  'server.stopping_gracefully',
  'server.stopping_immediately',
  'server.stop_waiting',
  'server.interrupt_waiting',
  'server.stop_incomplete',
  'server.stopped',

  'parent.stalled',
  'parent.orphans_reaped',
  'parent.hook_failed',
  'parent.event_listener_failed',
  'parent.unhandled_rejection',
  'parent.internal_error',

  'kid.up',
  'kid.spawn_failed',
  'kid.start_slow',
  'kid.not_listening',
  'kid.start_timed_out',
  'kid.draining',
  'kid.idle_connections_closed',
  'kid.blocked',
  'kid.suspended',
  'kid.overdue',
  'kid.killed',
  'kid.exited',
  'kid.finished',
  'kid.crashed',
  'kid.restart_delayed',
  'kid.unreaped',
  'kid.output_closed',
  'kid.shutdown_requested',
  'kid.shutdown_refused',

  'order.sent',
  'order.status_received',

  'pool.grown',
  'pool.full',
  'pool.task_limited',
  'pool.held_back',
  'pool.resized',
  'pool.resize_refused',
  'pool.start_failures',
  'pool.crash_loop',
  'pool.frozen',
  'pool.unfrozen',

  'app.one_copy',
  'app.copies_failing',

  'cluster.detected',
  'cluster.pool_size_ignored',
  'cluster.start_failed',

  'connections.lost',
  'connections.shed',
  'connections.cut',
  'connections.refused',
  'connections.unserved',

  'request.slow',

  'overload.started',
  'overload.clients',
  'overload.clients_giving_up',
  'overload.writes_abandoned',
  'overload.slots_exhausted',
  'overload.queue_order_changed',
  'overload.ended',

  'listener.port_variable_used',
  'listener.port_variable_ignored',
  'listener.owner_only',
  'listener.loopback_only',
  'listener.opened',
  'listener.unused',
  'listener.activation_unused',
  'listener.address_not_changed',
  'listener.accept_failed',
  'listener.contended',
  'listener.backlog_unreliable',
  'listener.tampered',
  'listener.file_missing',
  'listener.reopened',
  'listener.reopen_failed',

  'reload.started',
  'reload.completed',
  'reload.refused',
  'reload.failed',
  'reload.restart_required',

  'canary.started',
  'canary.passed',
  'canary.promoted',
  'canary.inconclusive',
  'canary.aborted',

  'release.link_changed',
  'release.link_followed',
  'release.directory_replaced',
  'release.rolled_back',

  'upgrade.waiting',
  'upgrade.started',
  'upgrade.draining_old_kids',
  'upgrade.start_slow',
  'upgrade.completed',
  'upgrade.old_parent_draining',
  'upgrade.old_parent_stopping',
  'upgrade.old_parent_remains',
  'upgrade.refused',
  'upgrade.failed',
  'upgrade.node_removed',

  'config.env_overridden',
  'config.env_stale',
  'config.env_withheld',
  'config.command_changed',
  'config.preload_changed',
  'config.option_ignored',

  'memory.pool_limited',
  'memory.short_for_reload',
  'memory.max_rss_reached',
  'memory.max_rss_backoff',
  'memory.heap_rising',
  'memory.reserve_used',
  'memory.running_out',
  'memory.leak_guard_backoff',
  'memory.replacement_blocked',

  'messages.to_kids_dropped',
  'messages.from_kids_dropped',
  'messages.unhandled',

  'store.values_lost',
  'store.requests_unanswered',

  'schedule.next_run',
  'schedule.exhausted',
  'schedule.time_zone_ignored',
  'schedule.run_started',
  'schedule.run_skipped',
  'schedule.run_finished',
  'schedule.run_interrupted',
  'schedule.run_failed',

  'watch.file_changed',
  'watch.limit_reached',
  'watch.polling',

  'admin.listening',
  'admin.command_received',
  'admin.request_failed',
  'admin.socket_unavailable',
  'admin.socket_session_only',
  'admin.socket_recreated',
  'admin.socket_recreate_failed',

  'log.lines_dropped',
  'log.records_hidden',
  'log.reopened',
  'log.reopen_failed',
  'log.rotation_failed',
  'log.redirect_failed',

  'access_log.lines_dropped',
  'access_log.reopened',
  'access_log.reopen_failed',
  'access_log.rotation_failed',

  'debugger.waiting',
  'debugger.parent_only',

  'security.running_as_root',
  'security.path_writable',
  'security.debugger_exposed',
  'security.allow_from_empty',

  'tls.certificate_not_valid',

  'host.degraded',
  'host.fd_limit_low',
  'host.untested',

  'systemd.notify_failed',
  'systemd.notify_ignored',
  'systemd.notify_unsupported',

  'supervisor.ready',
  'supervisor.command_received',
  'supervisor.reload_refused',
  'supervisor.server_stopped',
  'supervisor.server_restarting',
  'supervisor.server_failed',
  'supervisor.server_skipped',

  // Logged in a kid.
  'preforkd.app.awaiting_listen',
  'preforkd.app.finished',
  'preforkd.app.unexpected_listen',
  'preforkd.listener.not_shared',
  'preforkd.listener.limit_reached',
  'preforkd.listener.dropped',
  'preforkd.handler.failed',
  'preforkd.handler.aborted',
  'preforkd.handler.missing_end',
  'preforkd.handler.response_lost',
  'preforkd.handler.listener_leak',
  'preforkd.handler.protocol_mismatch',
  'preforkd.handler.warm_up_failed',
  'preforkd.connection.failed',
  'preforkd.connection.abandoned',
  'preforkd.connection.count_failed',
  'preforkd.detached.status_failed',
  'preforkd.detached.terminate_failed',
  'preforkd.http.request_failed',
  'preforkd.http.response_aborted',
  'preforkd.http.upgrade_failed',
  'preforkd.http.keep_alive_too_short',
  'preforkd.scgi.request_refused',
  'preforkd.scgi.client_failed',
  'preforkd.tls.handshake_failed',
  'preforkd.proxy_protocol.refused',
  'preforkd.sticky.unavailable',
  'preforkd.sticky.relay_failed',
  'preforkd.program.spawn_failed',
  'preforkd.program.exited',
  'preforkd.program.killed',
  'preforkd.shutdown.timed_out',
  'preforkd.shutdown.work_unfinished',
  'preforkd.shutdown.background_ended',
  'preforkd.shutdown.clients_waiting',
  'preforkd.shutdown.awaiting_response',
  'preforkd.shutdown.left_to_kernel',
  'preforkd.shutdown.work_check_failed',
  'preforkd.shutdown.close_failed',
  'preforkd.shutdown.cluster_failed',
  'preforkd.shutdown.signal_listener_failed',
  'preforkd.shutdown.teardown_failed',
  'preforkd.shutdown.exit_hook_failed',
  'preforkd.messages.send_failed',
  'preforkd.metrics.report_failed',
  'preforkd.access_log.lines_dropped',
  'preforkd.access_log.not_http',
  'preforkd.debugger.listening',
  'preforkd.debugger.port_in_use',
  'preforkd.debugger.closing',
  'preforkd.node.untested',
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
