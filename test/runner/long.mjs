/**
 * Tests that only `npm test -- --all` runs, so that `npm test` takes less than three minutes on two
 * CPUs. Each covers many variants of something that `npm test` covers once.
 */
export const longTests = [
  // Bounded exhaustive exploration of states and interleavings.
  'test/explore/explore.test.ts',
  'test/explore/state-spaces.test.ts',
  'test/core/canary-sequences.test.ts',
  // Traffic spikes, simulated and real.
  'test/tools/simulate/overload.test.ts',
  'test/process/newest-first.test.ts',
  // Programs that fork, through every way in which they are replaced.
  'test/process/sent-connections.test.ts',
  'test/process/units.test.ts',
  'test/process/real-cluster.test.ts',
  'test/release/forking.test.ts',
  // Pools that grow, and shrink 20 s later.
  'test/tools/simulate/autoscaling.test.ts',
  'test/process/autoscaling.test.ts',
  // Each starts many servers, or waits for idle connections.
  'test/cli/under-systemd.test.ts',
  'test/cli/relative-sockets.test.ts',
  'test/cli/app-socket-files.test.ts',
  'test/process/raw-connections.test.ts',
  'test/process/client-limits.test.ts',
  'test/cli/client-limits.test.ts',
  'test/process/listed-patches.test.ts',
  'test/process/last-job.test.ts',
  'test/features/admin/last-metrics.test.ts',
  // Outages and backoffs in real time.
  'test/process/outages.test.ts',
  'test/cli/recovery.test.ts',
  // Keeps all CPUs busy.
  'test/kid/runtime/loop/queue-delay.test.ts',
  // Kids that leak until their heap is nearly full.
  'test/cli/leaks.test.ts',
  'test/cli/heap-reserve.test.ts',
  // Waits for the linger timeout.
  'test/process/overload-reply.test.ts',
  // Waits for samples, which are taken once per second.
  'test/process/event-loop.test.ts',
  // Slow and stalled clients, which wait past the timers of 30 s.
  'test/conformance/conversations/conversations.test.ts',
  'test/conformance/conversations/stalled-clients.test.ts',
  // Public HTTP probes, and rows of the fault matrix.
  'test/conformance/corpus.test.ts',
  'test/conformance/generated.test.ts',
  'test/faults/quick.test.ts',
  // Every command in the docs, and every example.
  'test/docs/commands.test.ts',
  'test/docs/readme.test.ts',
  'test/docs/tcp.test.ts',
  'test/examples.test.ts',
  // Signals that arrive while another is being handled.
  'test/cli/signals-others.test.ts',
  'test/cli/signals-reload.test.ts',
  'test/cli/signals-upgrade.test.ts',
  'test/cli/signals-pairs.test.ts',
  // The herd lab, and foreign kids and servers.
  'test/cli/conform.test.ts',
  'test/tools/conform/run.test.ts',
  'test/tools/herd/lab.test.ts',
  'test/tools/herd/probe/command.test.ts',
  'test/process/kids-in-other-languages.test.ts',
  'test/process/server-options.test.ts',
  'test/process/slot-leaks.test.ts',
  'test/process/servers.test.ts',
  // The status page in a browser, with a few and with hundreds of kids.
  'test/features/admin/page.test.ts',
  // Clients, kids and files that end in unusual ways.
  'test/process/cut.test.ts',
  'test/process/scgi-endings.test.ts',
  'test/process/shrinking.test.ts',
  'test/process/distant-clients.test.ts',
  'test/process/gone-clients.test.ts',
  'test/process/app-shutdown.test.ts',
  'test/process/time-limits.test.ts',
  // Every interface that programs, scripts, monitors and kids of earlier releases rely on.
  'test/release/compatibility.test.ts',
  'test/release/frozen.test.ts',
  // These build and run earlier releases.
  'test/release/files.test.ts',
  'test/release/upgrade.test.ts',
  'test/release/overwritten.test.ts',
  // Kids that block in every way, each for seconds. `ctl-inspect.test.ts` also captures a stack.
  'test/process/stacks.test.ts',
  'test/process/blocked-kids.test.ts',
  // Repeated reloads under load, with streams, pages and jobs.
  'test/process/leave-timeout.test.ts',
  'test/cli/atomic-reload.test.ts',
  'test/cli/jobs.test.ts',
  // Programs that take seconds to open a port.
  'test/cli/late-ports.test.ts',
  'test/release/slow-start.test.ts',
  // Several deploys for each way of serving. `rollback.test.ts` also deploys by symlink.
  'test/cli/deploy-symlink.test.ts',
  'test/cli/deploy-pinned.test.ts',
  'test/cli/deploy-paths.test.ts',
  'test/cli/deploy-environment.test.ts',
  // All variants of bad releases and canaries. `process/reload-check.test.ts` covers one of each.
  'test/cli/reload-check.test.ts',
  'test/process/failed-connections.test.ts',
  'test/cli/canary.test.ts',
  // Apps with background work after their responses, and apps that allow only one instance.
  'test/process/pending-work.test.ts',
  'test/process/drain.test.ts',
  'test/process/drain-exit.test.ts',
  'test/process/stop-backlog.test.ts',
  'test/drain/contract.test.ts',
  'test/cli/drain-cuts.test.ts',
  'test/cli/single-instance.test.ts',
  'test/cli/copies.test.ts',
  // What users see of a program's output, and of unhealthy servers.
  'test/cli/app-output.test.ts',
  'test/cli/health.test.ts',
  // The predictions of the simulator.
  'test/tools/simulate/queues.test.ts',
  'test/tools/simulate/scenarios.test.ts',
  'test/cli/simulate.test.ts',
  // Several hosts behind a load balancer, and Kubernetes-style pods.
  'test/outside/outside.test.ts',
  // The packed package. `npm run suite -- installs` also tries it with every package manager.
  'test/package/package.test.ts',
  // Needs the .d.ts files, which take longer to build than many tests take to run.
  'test/package/types.test.ts',
  'test/docs/api.test.ts',
  // Many cases of the resources that kids can cost their parent.
  'test/parent/linear-cost.test.ts',
  // What parent and kids load and retain.
  'test/process/footprint.test.ts',
  // All variants of app settings, certificates and waiting requests. The user tests cover each of
  // them once.
  'test/conformance/suites/preloads.test.ts',
  'test/features/serving/http/own-limits.test.ts',
  'test/process/requests.test.ts',
  'test/process/tls.test.ts',
  // Programs under node and under preforkd, in every way to load them.
  'test/process/as-under-node.test.ts',
  // Every way to name or export an app. `process/app.test.ts` also serves apps.
  'test/cli/app.test.ts',
  'test/cli/late-listen.test.ts',
  // Port 0 and hundreds of ports, across reloads and upgrades.
  'test/cli/any-port.test.ts',
  // Daily operation: daemons, lists, discovery, retries and child processes.
  'test/cli/daemon.test.ts',
  'test/cli/repeated-start.test.ts',
  'test/cli/slow-reader.test.ts',
  'test/docs/guide.test.ts',
  'test/cli/discovery.test.ts',
  'test/cli/list-commands.test.ts',
  'test/cli/update-env.test.ts',
  'test/cli/restarts.test.ts',
  'test/cli/schedule.test.ts',
  'test/cli/kill-children.test.ts',
  'test/cli/slow-starts.test.ts',
  // Sandboxes, restricted hosts, other platforms and proxies.
  'test/process/limited-hosts.test.ts',
  'test/outside/gvisor.test.ts',
  'test/package/platforms.test.ts',
  'test/process/first-steps.test.ts',
  'test/process/proxy-keep-alive.test.ts',
  // Sessions in reloads, and over TLS. `sticky.test.ts` covers the protocols.
  'test/process/sticky-lifecycle.test.ts',
  'test/process/sticky-secure.test.ts',
  'test/process/sticky-transparent.test.ts',
  // Single modules that need child processes, or wait for polls.
  'test/cli/ctl/ctl.test.ts',
  'test/cli/ctl/commands.test.ts',
  'test/cli/ctl/record-load.test.ts',
  'test/cli/ctl/compat/crash-prone-server.test.ts',
  'test/features/monitoring/logs/standard-streams.test.ts',
  'test/features/serving/apps/kid/listeners.test.ts',
  'test/features/serving/apps/kid/pending-work.test.ts',
  'test/features/serving/apps/parent/app-listeners.test.ts',
  'test/features/serving/apps/parent/slow-starts.test.ts',
  'test/features/serving/apps/unit/workers.test.ts',
  'test/features/monitoring/stacks/inspection.test.ts',
  'test/kid/lifecycle/kid-process.test.ts',
  'test/kid/lifecycle/startup.test.ts',
  // Other slow tests.
  'test/runner/runner.test.ts',
  'test/cli/watch.test.ts',
  'test/parent/kid-output.test.ts',
  'test/process/first-tries.test.ts',
  'test/process/identity.test.ts',
  'test/process/messages.test.ts',
  'test/process/preload.test.ts',
  'test/cli/kid-numbers.test.ts',
  'test/cli/memory.test.ts',
  'test/cli/migrate.test.ts',
  'test/cli/ctl-inspect.test.ts',
  'test/cli/debugging.test.ts',
  'test/cli/node-flags.test.ts',
  'test/cli/option-sources.test.ts',
  'test/cli/startup-errors.test.ts',
  'test/cli/several.test.ts',
  'test/cli/limited-environment.test.ts',
  'test/cli/terminal.test.ts',
  'test/process/http-compatibility.test.ts',
  'test/process/indexes.test.ts',
  'test/process/programs.test.ts',
  'test/system/program-spawner.test.ts',
  'test/process/proxy-protocol.test.ts',
  'test/process/recycling.test.ts',
  'test/process/secure-apps.test.ts',
  'test/process/waiting-requests.test.ts',
  'test/process/abandoned-requests.test.ts',
  'test/features/operations/service/orphans.test.ts',
]
