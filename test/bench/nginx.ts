/** Runs nginx in front of an app, with keep-alive connections to it. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../harness/addresses.js'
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
  writeFileSync(file, nginxConfig(folder, port, app.ports, workers))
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

function nginxConfig(
  folder: string,
  port: number,
  upstreamPorts: readonly number[],
  workers: number,
): string {
  const tempPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  // reuseport spreads the clients over the workers. keepalive_timeout is shorter than that of
  // Node.js, so that no request meets a connection that the app is closing.
  return `daemon off;
worker_processes ${workers};
pid ${folder}/pid;
error_log ${folder}/error.log error;
events { worker_connections 4096; }
http {
  access_log off;
  ${tempPaths.map((name) => `${name}_temp_path ${folder}/${name};`).join('\n  ')}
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
  }
}
`
}
