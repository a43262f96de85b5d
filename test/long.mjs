/**
 * Tests that `npm test` leaves to `npm run test:all`, so that it takes less than three minutes on two cores. They take as
 * long as all others together. Each of them goes through many variants of what a test of `npm test` shows once.
 */
export const long = [
  // All states and interleavings, within bounds.
  'test/explore/further.test.ts',
  'test/core/canary-orders.test.ts',
  // Traffic spikes, simulated and real.
  'test/tools/simulate/overload.test.ts',
  'test/process/newest-first.test.ts',
  // Programs that fork, through every way in which they are replaced.
  'test/process/sent-connections.test.ts',
  'test/process/units.test.ts',
  'test/process/real-cluster.test.ts',
  'test/release/forking.test.ts',
  // Keeps all cores busy.
  'test/kid/kernel/loop/delays.test.ts',
  // Waits for the timeout of lingering.
  'test/process/overload-reply.test.ts',
  // Waits for samples, of which there is one a second.
  'test/process/event-loop.test.ts',
  // Public HTTP probes, and rows of the fault matrix.
  'test/conformance/corpus.test.ts',
  'test/conformance/generated.test.ts',
  'test/faults/quick.test.ts',
  // Every command of the docs, and every example.
  'test/docs/commands.test.ts',
  'test/examples.test.ts',
  // Signals that come while another one is at work.
  'test/cli/signals-others.test.ts',
  'test/cli/signals-reload.test.ts',
  'test/cli/signals-upgrade.test.ts',
  'test/cli/signals-pairs.test.ts',
  // The lab, and kids and servers that are not ours.
  'test/cli/conform.test.ts',
  'test/tools/conform/run.test.ts',
  'test/tools/herd/lab.test.ts',
  'test/process/kids-in-other-languages.test.ts',
  'test/process/own-settings.test.ts',
  'test/process/served-and-gone.test.ts',
  'test/process/servers.test.ts',
  // The page in a browser, with few and with hundreds of kids.
  'test/features/admin/page.test.ts',
  // Clients, kids and files that come to an end in unusual ways.
  'test/process/cut.test.ts',
  'test/process/distant-clients.test.ts',
  'test/process/gone-clients.test.ts',
  'test/process/own-ends.test.ts',
  'test/process/time-limits.test.ts',
  // All that programs, scripts, monitors and kids of earlier releases use.
  'test/release/offer.test.ts',
  'test/release/frozen.test.ts',
  // Servers of earlier releases, which are built for that.
  'test/release/files.test.ts',
  'test/release/upgrade.test.ts',
  'test/release/overwritten.test.ts',
  // Kids that hang in every way, each for seconds; `ctl-inspect.test.ts` takes a stack too.
  'test/process/stacks.test.ts',
  'test/process/blocked-kids.test.ts',
  // Reloads under load, one after another, for streams, pages and jobs.
  'test/process/leave-timeout.test.ts',
  'test/cli/one-release.test.ts',
  'test/cli/jobs.test.ts',
  // Programs that take seconds to open a port.
  'test/cli/late-ports.test.ts',
  'test/release/slow-start.test.ts',
  // Several deploys each, for every way to serve; `rollback.test.ts` deploys by symlink too.
  'test/cli/deploy-symlink.test.ts',
  'test/cli/deploy-pinned.test.ts',
  'test/cli/deploy-environment.test.ts',
  // Bad releases and canaries in all variants; `process/reload-check.test.ts` has one of each.
  'test/cli/reload-check.test.ts',
  'test/cli/canary.test.ts',
  // Apps that work after their responses, and those that can run only once.
  'test/process/afterwards.test.ts',
  'test/cli/runs-once.test.ts',
  // A program's output, and servers in trouble, as their users see them.
  'test/cli/app-output.test.ts',
  'test/cli/health.test.ts',
  // What the simulated server predicts.
  'test/tools/simulate/queues.test.ts',
  'test/cli/simulate.test.ts',
  // Several hosts, and pods as Kubernetes treats them.
  'test/outside/outside.test.ts',
  // The packed package, which `npm run installs` tries with every package manager.
  'test/package/package.test.ts',
  // What kids may cost their parent, and clients that give up at any moment: many cases each.
  'test/parent/costs-of-kids.test.ts',
  // Settings of apps, certificates, and requests that wait, in all their variants: users of every pool meet each of them once.
  'test/conformance/suites/preloads.test.ts',
  'test/features/http/own-limits.test.ts',
  'test/process/requests.test.ts',
  'test/process/tls.test.ts',
  // Programs under node and under preforkd, in every way to load them.
  'test/process/as-under-node.test.ts',
  // Port 0 and hundreds of ports, across reloads and upgrades.
  'test/cli/any-port.test.ts',
  // The rest.
  'test/cli/watch.test.ts',
  'test/parent/kid-output.test.ts',
  'test/process/identity.test.ts',
  'test/process/messages.test.ts',
  'test/process/preload.test.ts',
  'test/cli/kid-numbers.test.ts',
  'test/cli/memory.test.ts',
  'test/cli/migrate.test.ts',
  'test/cli/ctl-inspect.test.ts',
  'test/cli/debugging.test.ts',
  'test/cli/node-flags.test.ts',
  'test/cli/refusals.test.ts',
  'test/cli/several.test.ts',
  'test/cli/surroundings.test.ts',
  'test/cli/terminal.test.ts',
  'test/process/http-as-elsewhere.test.ts',
  'test/process/indexes.test.ts',
  'test/process/programs.test.ts',
  'test/process/proxy-protocol.test.ts',
  'test/process/recycling.test.ts',
  'test/process/secure-apps.test.ts',
  'test/process/waiting-requests.test.ts',
  'test/process/working-on.test.ts',
  'test/features/service/orphans.test.ts',
]
