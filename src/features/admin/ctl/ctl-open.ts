/**
 * `preforkd ctl open`: finds a server's status page and opens it in a browser, if one is available.
 */

import { parseListenAddress } from '../../../options/listen-address.js'
import { startProcess } from '../../../system/processes/start-process.js'
import { RefusedError } from './ctl-client.js'

/**
 * Derives the page's URL from the `status` option. @throws RefusedError if a browser cannot reach
 * that address
 */
export function pageUrl(status: string): string {
  if (status === 'off') {
    throw new RefusedError(
      'this server has no status page: start it with --status 9000, for example',
    )
  }
  type HostAndPort = { readonly host?: string; readonly port?: number }
  const { host = '0.0.0.0', port = 0 } = parseListenAddress(status, 'status') as HostAndPort
  if (port === 0) {
    throw new RefusedError(
      `a browser cannot open ${status}: start the server with a TCP port, such as --status 9000`,
    )
  }
  if (host === '0.0.0.0' || host === '::') return `http://127.0.0.1:${port}/`
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}/`
}

/** Opens the URL in the default browser. Does nothing without a display or a browser. */
export async function openInBrowser(url: string): Promise<void> {
  const { platform, env } = process
  const hasDisplay = platform === 'darwin' || env.DISPLAY || env.WAYLAND_DISPLAY
  if (!hasDisplay) return
  const program = platform === 'darwin' ? 'open' : 'xdg-open'
  const browser = startProcess(program, [url], { stdio: 'ignore', detached: true })
  browser.unref()
  await new Promise((resolve) => browser.once('spawn', resolve).once('error', resolve))
}
