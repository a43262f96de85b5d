/**
 * `npm run suite -- cures [PATTERN]`: measures the cures of docs/dev/benchmarks.md, and fails unless
 * every run gives the expected verdict. Needs Debian's gunicorn, uwsgi-plugin-python3, puma,
 * haproxy and nginx.
 */

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { hasRunnableThread } from '../../../src/system/processes/stat.js'
import { readTcpListeners } from '../../../src/system/sockets/tcp-listeners.js'
import type { HerdTestResult } from '../../../src/tools/herd/probe/result.js'
import { formatNumber, median } from '../../bench/render/samples.js'
import { listProcessTree, startProgram, startTimeoutMs, stopProgram } from '../../bench/servers.js'
import { freePorts } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath, type TestProcess } from '../../support/harness/test-process.js'

const runs = 5

/** With 'proxied', nginx is tested, and must name the server as its backend. */
type Setup = readonly [
  name: string,
  expected: 'herd' | 'none' | 'proxied',
  processes: number,
  command: string,
]

const gunicorn = 'gunicorn -b $ADDRESS app:application'
const uwsgi = 'uwsgi --plugin python3 --http-socket $ADDRESS -w app -L --master -p 8'
const puma = 'puma -e production -b tcp://$ADDRESS'

const setups: readonly Setup[] = [
  ['gunicorn', 'herd', 9, `${gunicorn} -w 8`],
  ['gunicorn, 2 workers', 'herd', 3, `${gunicorn} -w 2`],
  ['gunicorn, keep-alive', 'proxied', 9, `${gunicorn} -w 8 --threads 2`],
  ['gunicorn, --reuse-port', 'herd', 9, `${gunicorn} -w 8 --reuse-port`],
  ['uWSGI', 'herd', 9, uwsgi],
  ['uWSGI, --thunder-lock', 'none', 9, `${uwsgi} --thunder-lock`],
  ['puma', 'herd', 9, `${puma} -w 8`],
  ['puma, 2 workers', 'herd', 3, `${puma} -w 2`],
  ['puma, keep-alive', 'proxied', 9, `${puma} -w 8`],
  ['HAProxy', 'herd', 1, 'env SHARDS=1 haproxy -f haproxy.cfg'],
  ['HAProxy, shards by-thread', 'none', 1, 'env SHARDS=by-thread haproxy -f haproxy.cfg'],
  ['node:cluster, SCHED_NONE', 'herd', 9, 'env NODE_CLUSTER_SCHED_POLICY=none "$NODE" cluster.cjs'],
  ['node:cluster, SCHED_RR', 'none', 9, '"$NODE" cluster.cjs'],
  ['preforkd', 'none', 9, '"$NODE" "$CLI" --kids 8 app.cjs'],
]

function describeFiles(port: number): Record<string, string> {
  const tempPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  return {
    'app.py': `def application(_, start):
      start('200 OK', [('Content-Length', '2')])
      return [b'ok']`,
    'config.ru': `run ->(_) { [200, { 'Content-Length' => '2' }, ['ok']] }`,
    'app.cjs': `require('node:http').createServer((_, r) => r.end('ok')).listen(${port}, '127.0.0.1')`,
    'cluster.cjs': `const cluster = require('node:cluster')
      if (cluster.isPrimary) for (let i = 0; i < 8; i++) cluster.fork()
      else require('./app.cjs')`,
    'haproxy.cfg': `global
        nbthread 8
        maxconn 200
      frontend web
        mode http
        timeout client 10s
        bind 127.0.0.1:${port} shards "$SHARDS"
        http-request return status 200`,
    'nginx.conf': `daemon off; master_process off; pid nginx.pid; events {}
      http {
        access_log off; ${tempPaths.map((name) => `${name}_temp_path tmp;`).join(' ')}
        upstream app { server 127.0.0.1:${port}; keepalive 8; }
        server {
          listen 127.0.0.1:${port + 1};
          location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; }
        }
      }`,
  }
}

async function measureSetup([name, expected, processes, command]: Setup): Promise<void> {
  const port = await freePorts(2)
  const [address, proxyAddress] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`]
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-cures-'))
  const env = { ADDRESS: address, NODE: process.execPath, CLI: cliPath, PREFORKD_TMPDIR: folder }
  const programs: TestProcess[] = []
  const start = async (line: string, listenAddress: string, processCount: number) => {
    const program = startProgram(['sh', '-c', `exec ${line}`], env, folder)
    programs.push(program)
    const isIdle = () => {
      if (program.exit !== undefined) throw new Error(`${name} has exited:\n${program.outputTail}`)
      const pids = listProcessTree(program)
      return (
        pids.length >= processCount &&
        !pids.some(hasRunnableThread) &&
        readTcpListeners('self').some((each) => each.address === listenAddress)
      )
    }
    await waitUntil(isIdle, `${name} to start`, startTimeoutMs)
  }
  try {
    for (const [file, text] of Object.entries(describeFiles(port)))
      writeFileSync(join(folder, file), `${text}\n`)
    await start(command, address, processes)
    if (expected === 'proxied') await start('nginx -e stderr -p . -c nginx.conf', proxyAddress, 1)
    const results: HerdTestResult[] = []
    for (let run = 0; run < runs; run++)
      results.push(await runHerdTest(expected === 'proxied' ? proxyAddress : address))
    const matches = results.flatMap((result): { wakeupsPerConnection: number | null }[] => {
      if (expected === 'proxied') return result.backends.filter((each) => each.address === address)
      return result.isHerd === (expected === 'herd') ? [result] : []
    })
    const wakeups = median(matches.flatMap((each) => each.wakeupsPerConnection ?? []))
    console.log(
      `${name}: ${expected} in ${matches.length} of ${runs}, ${formatNumber(wakeups, 1)} wakeups`,
    )
    if (matches.length < runs) process.exitCode = 1
  } finally {
    for (const program of programs) await stopProgram(program, 'SIGINT')
    rmSync(folder, { recursive: true, force: true })
  }
}

async function runHerdTest(address: string): Promise<HerdTestResult> {
  const args = [cliPath, 'herd', 'test', `http://${address}/`, '--json']
  const { stdout } = await promisify(execFile)(process.execPath, args)
  const result: HerdTestResult = JSON.parse(stdout)
  console.error(`  ${result.program}, ${result.connections} connections. ${result.verdict}`)
  return result
}

const pattern = new RegExp(process.argv[2] ?? '', 'i')
for (const setup of setups) if (pattern.test(setup[0])) await measureSetup(setup)
