/**
 * The keep-alive timeout for reverse proxies. A proxy must be the one to close an idle connection,
 * or a POST that it sends at that moment gets a 502. docs/reference/load-balancers.md lists the
 * proxies' timeouts.
 */

import type { IncomingHttpHeaders } from 'node:http'
import type { HttpLimits } from './limits.js'

/** The default for proxies. Google's load balancer closes after 600 s, Cloudflare after 900 s. */
export const proxyKeepAliveMs = 950_000

/** Caddy's idle timeout, the longest among nginx, Traefik, Caddy and AWS's load balancer. */
const commonProxyIdleMs = 120_000

/** Whether a request has a header that reverse proxies add. */
export function isForwarded(headers: IncomingHttpHeaders): boolean {
  return headers['x-forwarded-for'] !== undefined || headers.forwarded !== undefined
}

/**
 * The warning for a keepAliveTimeout on the app's own server that is too short for common proxies.
 * Such a value is never overridden, and it may be a default of the framework: Fastify sets 72 s.
 * Whoever sets preforkd's own option has read about proxies there, and gets no warning.
 */
export function shortKeepAliveWarning(limits: HttpLimits): string | undefined {
  const { keepAliveTimeout, isDefaultKeepAlive, overrides } = limits
  const isSetByApp = !isDefaultKeepAlive && !overrides.includes('keepAliveTimeout')
  if (!isSetByApp || keepAliveTimeout > commonProxyIdleMs) return undefined
  return `keepAliveTimeout may be too short for the proxy: the app or its framework sets ${keepAliveTimeout / 1_000} s, and a proxy that keeps idle connections longer (Traefik 90 s, Caddy 120 s) answers some requests with 502; set it to ${proxyKeepAliveMs} in the app`
}
