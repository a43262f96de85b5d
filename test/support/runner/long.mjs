/**
 * Tests that only `npm test -- --all` runs, so that `npm test` takes less than three minutes on two
 * CPUs. Each covers many variants of something that `npm test` covers once.
 */
export const longTests = [
  // Bounded exhaustive exploration of states and interleavings.
  'test/suites/explore/explore.test.ts',
  'test/suites/explore/state-spaces.test.ts',
  'test/unit/core/canary-sequences.test.ts',
  // Traffic spikes, simulated and real.
  'test/unit/tools/simulate/overload.test.ts',
  'test/integration/process/newest-first.test.ts',
  // Programs that fork, through every way in which they are replaced.
  'test/integration/process/sent-connections.test.ts',
  'test/integration/process/units.test.ts',
  'test/integration/process/real-cluster.test.ts',
  'test/integration/release/forking.test.ts',
  // Pools that grow, and shrink 20 s later.
  'test/unit/tools/simulate/autoscaling.test.ts',
  'test/integration/process/autoscaling.test.ts',
  // Each starts many servers, or waits for idle connections.
  'test/integration/cli/under-systemd.test.ts',
  'test/integration/cli/relative-sockets.test.ts',
  'test/integration/cli/app-socket-files.test.ts',
  'test/integration/process/raw-connections.test.ts',
  'test/integration/process/client-limits.test.ts',
  'test/integration/cli/client-limits.test.ts',
  'test/integration/process/listed-patches.test.ts',
  'test/integration/process/last-job.test.ts',
  'test/unit/features/admin/last-metrics.test.ts',
  // Outages and backoffs in real time.
  'test/integration/process/outages.test.ts',
  'test/integration/cli/recovery.test.ts',
  // Keeps all CPUs busy.
  'test/unit/kid/runtime/loop/queue-delay.test.ts',
  // Kids that leak until their heap is nearly full.
  'test/integration/cli/leaks.test.ts',
  'test/integration/cli/heap-reserve.test.ts',
  // Waits for the linger timeout.
  'test/integration/process/overload-reply.test.ts',
  // Waits for samples, which are taken once per second.
  'test/integration/process/event-loop.test.ts',
  // Slow and stalled clients, which wait past the timers of 30 s.
  'test/suites/conformance/conversations/conversations.test.ts',
  'test/suites/conformance/conversations/stalled-clients.test.ts',
  // Public HTTP probes, and rows of the fault matrix.
  'test/suites/conformance/corpus.test.ts',
  'test/suites/conformance/generated.test.ts',
  'test/suites/faults/quick.test.ts',
  // Every command in the docs, and every example.
  'test/integration/docs/commands.test.ts',
  'test/integration/docs/readme.test.ts',
  'test/integration/docs/tcp.test.ts',
  'test/integration/examples.test.ts',
  // Signals that arrive while another is being handled.
  'test/integration/cli/signals-others.test.ts',
  'test/integration/cli/signals-reload.test.ts',
  'test/integration/cli/signals-upgrade.test.ts',
  'test/integration/cli/signals-pairs.test.ts',
  // The herd lab, and foreign kids and servers.
  'test/integration/cli/conform.test.ts',
  'test/unit/tools/conform/run.test.ts',
  'test/unit/tools/herd/lab.test.ts',
  'test/unit/tools/herd/probe/command.test.ts',
  'test/integration/process/kids-in-other-languages.test.ts',
  'test/integration/process/server-options.test.ts',
  'test/integration/process/slot-leaks.test.ts',
  'test/integration/process/servers.test.ts',
  // The status page in a browser, with a few and with hundreds of kids.
  'test/unit/features/admin/page.test.ts',
  // Clients, kids and files that end in unusual ways.
  'test/integration/process/cut.test.ts',
  'test/integration/process/scgi-endings.test.ts',
  'test/integration/process/shrinking.test.ts',
  'test/integration/process/distant-clients.test.ts',
  'test/integration/process/gone-clients.test.ts',
  'test/integration/process/app-shutdown.test.ts',
  'test/integration/process/time-limits.test.ts',
  // Every interface that programs, scripts, monitors and kids of earlier releases rely on.
  'test/integration/release/compatibility.test.ts',
  'test/integration/release/frozen.test.ts',
  // These build and run earlier releases.
  'test/integration/release/files.test.ts',
  'test/integration/release/upgrade.test.ts',
  'test/integration/release/overwritten.test.ts',
  // Kids that block in every way, each for seconds. `ctl-inspect.test.ts` also captures a stack.
  'test/integration/process/stacks.test.ts',
  'test/integration/process/blocked-kids.test.ts',
  // Repeated reloads under load, with streams, pages and jobs.
  'test/integration/process/leave-timeout.test.ts',
  'test/integration/cli/atomic-reload.test.ts',
  'test/integration/cli/jobs.test.ts',
  // Programs that take seconds to open a port.
  'test/integration/cli/late-ports.test.ts',
  'test/integration/release/slow-start.test.ts',
  // Several deploys for each way of serving. `rollback.test.ts` also deploys by symlink.
  'test/integration/cli/deploy-symlink.test.ts',
  'test/integration/cli/deploy-pinned.test.ts',
  'test/integration/cli/deploy-paths.test.ts',
  'test/integration/cli/deploy-environment.test.ts',
  // All variants of bad releases and canaries. `process/reload-check.test.ts` covers one of each.
  'test/integration/cli/reload-check.test.ts',
  'test/integration/process/failed-connections.test.ts',
  'test/integration/cli/canary.test.ts',
  // Apps with background work after their responses, and apps that allow only one instance.
  'test/integration/process/pending-work.test.ts',
  'test/integration/process/drain.test.ts',
  'test/integration/process/drain-exit.test.ts',
  'test/integration/process/stop-backlog.test.ts',
  'test/suites/drain/contract.test.ts',
  'test/integration/cli/drain-cuts.test.ts',
  'test/integration/cli/single-instance.test.ts',
  'test/integration/cli/copies.test.ts',
  // What users see of a program's output, and of unhealthy servers.
  'test/integration/cli/app-output.test.ts',
  'test/integration/cli/health.test.ts',
  // The predictions of the simulator.
  'test/unit/tools/simulate/queues.test.ts',
  'test/unit/tools/simulate/scenarios.test.ts',
  'test/integration/cli/simulate.test.ts',
  // Several hosts behind a load balancer, and Kubernetes-style pods.
  'test/suites/outside/outside.test.ts',
  // The packed package. `npm run suite -- installs` also tries it with every package manager.
  'test/integration/package/package.test.ts',
  // Needs the .d.ts files, which take longer to build than many tests take to run.
  'test/integration/package/types.test.ts',
  'test/integration/docs/api.test.ts',
  // Many cases of the resources that kids can cost their parent.
  'test/unit/parent/linear-cost.test.ts',
  // What parent and kids load and retain.
  'test/integration/process/footprint.test.ts',
  // All variants of app settings, certificates and waiting requests. The user tests cover each of
  // them once.
  'test/suites/conformance/suites/preloads.test.ts',
  'test/unit/features/serving/http/own-limits.test.ts',
  'test/integration/process/requests.test.ts',
  'test/integration/process/tls.test.ts',
  // Programs under node and under preforkd, in every way to load them.
  'test/integration/process/as-under-node.test.ts',
  // Every way to name or export an app. `process/app.test.ts` also serves apps.
  'test/integration/cli/app.test.ts',
  'test/integration/cli/late-listen.test.ts',
  // Port 0 and hundreds of ports, across reloads and upgrades.
  'test/integration/cli/any-port.test.ts',
  // Daily operation: daemons, lists, discovery, retries and child processes.
  'test/integration/cli/daemon.test.ts',
  'test/integration/cli/repeated-start.test.ts',
  'test/integration/cli/slow-reader.test.ts',
  'test/integration/docs/guide.test.ts',
  'test/integration/cli/discovery.test.ts',
  'test/integration/cli/list-commands.test.ts',
  'test/integration/cli/update-env.test.ts',
  'test/integration/cli/restarts.test.ts',
  'test/integration/cli/schedule.test.ts',
  'test/integration/cli/kill-children.test.ts',
  'test/integration/cli/slow-starts.test.ts',
  // Sandboxes, restricted hosts, other platforms and proxies.
  'test/integration/process/limited-hosts.test.ts',
  'test/suites/outside/gvisor.test.ts',
  'test/integration/package/platforms.test.ts',
  'test/integration/process/first-steps.test.ts',
  'test/integration/process/proxy-keep-alive.test.ts',
  // Sessions in reloads, and over TLS. `sticky.test.ts` covers the protocols.
  'test/integration/process/sticky-lifecycle.test.ts',
  'test/integration/process/sticky-secure.test.ts',
  'test/integration/process/sticky-transparent.test.ts',
  // Single modules that need child processes, or wait for polls.
  'test/unit/cli/ctl/ctl.test.ts',
  'test/unit/cli/ctl/commands.test.ts',
  'test/unit/cli/ctl/record-load.test.ts',
  'test/unit/cli/ctl/compat/crash-prone-server.test.ts',
  'test/unit/features/monitoring/logs/standard-streams.test.ts',
  'test/unit/features/serving/apps/kid/listeners.test.ts',
  'test/unit/features/serving/apps/kid/pending-work.test.ts',
  'test/unit/features/serving/apps/parent/app-listeners.test.ts',
  'test/unit/features/serving/apps/parent/slow-starts.test.ts',
  'test/unit/features/serving/apps/unit/workers.test.ts',
  'test/unit/features/monitoring/stacks/inspection.test.ts',
  'test/unit/kid/lifecycle/kid-process.test.ts',
  'test/unit/kid/lifecycle/startup.test.ts',
  // Other slow tests.
  'test/support/runner/runner.test.ts',
  'test/integration/cli/watch.test.ts',
  'test/unit/parent/kid-output.test.ts',
  'test/integration/process/first-tries.test.ts',
  'test/integration/process/identity.test.ts',
  'test/integration/process/messages.test.ts',
  'test/integration/process/preload.test.ts',
  'test/integration/cli/kid-numbers.test.ts',
  'test/integration/cli/memory.test.ts',
  'test/integration/cli/migrate.test.ts',
  'test/integration/cli/ctl-inspect.test.ts',
  'test/integration/cli/debugging.test.ts',
  'test/integration/cli/node-flags.test.ts',
  'test/unit/cli/option-sources.test.ts',
  'test/integration/cli/startup-errors.test.ts',
  'test/integration/cli/several.test.ts',
  'test/integration/cli/limited-environment.test.ts',
  'test/integration/cli/terminal.test.ts',
  'test/integration/process/http-compatibility.test.ts',
  'test/integration/process/indexes.test.ts',
  'test/integration/process/programs.test.ts',
  'test/unit/system/program-spawner.test.ts',
  'test/integration/process/proxy-protocol.test.ts',
  'test/integration/process/recycling.test.ts',
  'test/integration/process/secure-apps.test.ts',
  'test/integration/process/waiting-requests.test.ts',
  'test/integration/process/abandoned-requests.test.ts',
  'test/unit/features/operations/service/orphans.test.ts',
]
