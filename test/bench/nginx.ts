/** Runs nginx in front of an app, with keep-alive connections to it. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../support/harness/addresses.js'
import { nginxConfig } from '../support/harness/peers.js'
import type { App } from './candidates.js'
import { startProgram, stopProgram } from './servers.js'

/**
 * Returns the app as its clients see it behind nginx. Each of the `workers` of nginx has its own
 * connections. If nginx does not start, the app is stopped.
 */
export async function putBehindNginx(app: App, workers: number): Promise<App> {
  const port = await freePorts()
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-proxy-'))
  const file = join(folder, 'nginx.conf')
  writeFileSync(
    file,
    nginxConfig(folder, proxyConfig(port, app.ports), { workers, connections: 4_096 }),
  )
  const nginx = startProgram(['nginx', '-c', file, '-p', folder])
  const stop = async () => {
    await stopProgram(nginx).finally(app.stop)
    rmSync(folder, { recursive: true, force: true })
  }
  try {
    await nginx.waitUntilListening(port)
    return { ...app, port, ports: [port], stop }
  } catch (error) {
    await stop()
    throw error
  }
}

function proxyConfig(port: number, upstreamPorts: readonly number[]): string {
  // reuseport spreads the clients over the workers. keepalive_timeout is shorter than that of
  // Node.js, so that no request meets a connection that the app is closing.
  return `
  upstream app {
    least_conn;
    ${upstreamPorts.map((each) => `server 127.0.0.1:${each};`).join(' ')}
    keepalive 32;
    keepalive_timeout 2s;
  }
  server {
    listen 127.0.0.1:${port} reuseport;
    location / {
      proxy_pass http://app;
      proxy_http_version 1.1;
      proxy_set_header Connection "";
      proxy_set_header Host $host;
    }
  }`
}
