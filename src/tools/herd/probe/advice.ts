/** What `herd test` advises: how to cure a herd, and where else to test for one. Pure. */

import type { Backend } from './backends.js'

/** By command or interpreter. Each has a measured row in docs/herd.md. */
const cures: readonly (readonly [server: RegExp, cure: string])[] = [
  [/^gunicorn/, 'use fewer workers, or --threads with keep-alive from your proxy'],
  [/^uwsgi/i, 'add --thunder-lock'],
  [/^puma/, 'use fewer workers, or keep-alive from your proxy'],
  [/^haproxy/, 'add "shards by-thread" to the bind line'],
  [/^node$/, "use node:cluster's default SCHED_RR, or preforkd"],
]

const proxyPattern =
  /^(nginx|openresty|haproxy|caddy|envoy|traefik|apache2|httpd|varnishd|docker-proxy)$/
const maxNamedBackends = 3

/** `names` are the server's command and its interpreter. */
export function adviseCure(names: readonly string[], rivals: 'workers' | 'threads'): string {
  const cure =
    cures.find(([server]) => names.some((name) => server.test(name)))?.[1] ??
    `use fewer ${rivals}, keep-alive from your proxy, or an accept lock`
  return `For fewer wakeups, ${cure}. See "Cures" in preforkd's docs/herd.md.`
}

/** Undefined unless the server seems to be a proxy. */
export function adviseOnBackends(
  program: string,
  backends: readonly Backend[],
): string | undefined {
  const scope = `Only ${program || 'this server'} was measured`
  if (backends.length === 0)
    return proxyPattern.test(program)
      ? `${scope}. If it is a proxy, test the address of the server behind it too.`
      : undefined
  const names = backends
    .slice(0, maxNamedBackends)
    .map((backend) => `${backend.address} (${backend.program})`)
  return `${scope}, but each connection also woke ${names.join(' and ')}. If that is the server behind this proxy, test it too.`
}
