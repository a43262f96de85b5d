/** Serves one fixture over HTTP/1 as an app and as a handler, with and without TLS. */

import type { Test } from 'tap'
import { type Endpoint, resolveEndpoint } from '../clients/tcp.js'
import { shortTempDirectory } from './addresses.js'
import { makeCertificate } from './certificates.js'
import { CliRun } from './run.js'

export const http1Ways = ['an app', 'an HTTPS app', 'a handler', 'a handler with TLS'] as const

/**
 * Starts one kid. With SERVER, the fixture must listen with that module, and for `https` use the
 * files CERT and KEY. Without, it must export its server.
 */
export async function startInWay(
  t: Test,
  way: (typeof http1Ways)[number],
  path: string,
  flags: readonly string[] = [],
): Promise<{ run: CliRun; endpoint: Endpoint }> {
  const secure = way === 'an HTTPS app' || way === 'a handler with TLS'
  const { cert = '', key = '' } = secure ? makeCertificate(shortTempDirectory(t)) : {}
  const isApp = way.endsWith('app')
  const listen =
    secure && !isApp ? ['127.0.0.1:0?tls', '--tls-cert', cert, '--tls-key', key] : ['127.0.0.1:0']
  const target = isApp ? [path] : ['--protocol', 'http', '--handler', path]
  const env = isApp ? { SERVER: secure ? 'https' : 'http', CERT: cert, KEY: key } : {}
  const run = new CliRun(t, ['--kids', '1', '--listen', ...listen, ...flags, ...target], { env })
  await run.ready()
  return { run, endpoint: { ...resolveEndpoint(run), secure } }
}
