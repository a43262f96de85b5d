/**
 * Starts nginx or HAProxy in front of servers. The proxy uses keep-alive, and closes idle
 * connections before the servers do.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type RunningServer, startProgram } from './servers.js'

export type ProxyName = 'nginx' | 'haproxy'

/** A port, or the path of a Unix socket. */
type Upstream = number | string

/**
 * `workers` is the number of nginx workers. Each has its own connections and balances with
 * least_conn.
 */
export async function startProxy(
  name: ProxyName,
  upstreams: readonly Upstream[],
  workers = 1,
): Promise<RunningServer> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-proxy-'))
  const file = join(folder, 'proxy.conf')
  const removeFolder = () => rmSync(folder, { recursive: true, force: true })
  try {
    const proxy = await startProgram((port) => {
      const isNginx = name === 'nginx'
      writeFileSync(
        file,
        isNginx ? nginxConfig(folder, port, upstreams, workers) : haproxyConfig(port, upstreams),
      )
      return isNginx ? ['nginx', '-c', file, '-p', folder] : ['haproxy', '-db', '-f', file]
    })
    const stop = () => proxy.stop().finally(removeFolder)
    // Always stop gracefully: nginx clears its workers' environment, so `kill` could not find them.
    return { ...proxy, stop, kill: stop }
  } catch (error) {
    removeFolder()
    throw error
  }
}

function addressOf(upstream: Upstream, unixPrefix: string): string {
  return typeof upstream === 'number' ? `127.0.0.1:${upstream}` : `${unixPrefix}${upstream}`
}

function nginxConfig(
  folder: string,
  port: number,
  upstreams: readonly Upstream[],
  workers: number,
): string {
  const tempPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  // As root, nginx would run its workers as a user who cannot connect to the Unix socket.
  const user = process.getuid?.() === 0 ? 'user root;\n' : ''
  return `${user}daemon off;
worker_processes ${workers};
pid ${folder}/pid;
error_log ${folder}/error.log error;
events { worker_connections 4096; }
http {
  access_log off;
  ${tempPaths.map((name) => `${name}_temp_path ${folder}/${name};`).join('\n  ')}
  upstream app {
    least_conn;
    ${upstreams.map((each) => `server ${addressOf(each, 'unix:')};`).join(' ')}
    keepalive 32;
    keepalive_timeout 2s;
  }
  server {
    listen 127.0.0.1:${port};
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

function haproxyConfig(port: number, upstreams: readonly Upstream[]): string {
  return `defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
frontend web
  bind 127.0.0.1:${port}
  default_backend app
backend app
  http-reuse always
  default-server pool-purge-delay 1s
${upstreams.map((each, i) => `  server app${i} ${addressOf(each, 'unix@')}`).join('\n')}
`
}
