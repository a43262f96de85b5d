/**
 * The programs that `npm run suite -- programs` tests, each with its entry file, packages and
 * client protocol.
 */

import type { Protocol } from './clients.js'
import { buildAngular, buildNext } from './folder.js'

export interface Program {
  readonly name: string
  /** The entry file, in `tried` or in a package. */
  readonly file: string
  /** The npm packages that it needs. */
  readonly packages: readonly string[]
  readonly protocol: Protocol
  /** Further protocols to test it with. */
  readonly extraProtocols?: readonly Protocol[]
  /** The number of consecutive ports that it listens on, starting at PORT. Defaults to 1. */
  readonly ports?: number
  /** It accepts POST as well as GET. */
  readonly posts?: boolean
  /** The program's arguments. `PORT` is replaced with its port. */
  readonly args: readonly string[]
  /** Further flags of preforkd. */
  readonly flags?: readonly string[]
  /** Further environment variables. */
  readonly env?: Readonly<Record<string, string>>
  /** Called once with the folder, after the installation. */
  readonly prepare?: (folder: string) => unknown
  /**
   * The warning that preforkd must log, for a program that only one kid can serve and that never
   * comes up.
   */
  readonly warning?: RegExp
  /** Warnings and errors in the log that the program itself causes. */
  readonly expected?: readonly RegExp[]
  /** It calls `cluster.fork()`. It gets more reloads, and then an upgrade. */
  readonly forks?: boolean
  /** Whether an upgrade follows the reloads. Defaults to `forks`. */
  readonly upgrades?: boolean
  /** Each generation must print text that matches, and that no other generation prints. */
  readonly prints?: { readonly pattern: RegExp; readonly perClient?: boolean }
}

type ProgramOverrides = Partial<Omit<Program, 'name' | 'file'>>

/** A program in the `tried` folder. */
function localProgram(
  file: string,
  packages: readonly string[] = [],
  overrides: ProgramOverrides = {},
): Program {
  const name = file.replace(/\.\w+$/, '')
  return { name, file: `tried/${file}`, packages, protocol: 'http', args: [], ...overrides }
}

/** The CLI of a package. */
function packageCli(
  name: string,
  file: string,
  args: readonly string[],
  overrides: ProgramOverrides = {},
): Program {
  return {
    name,
    file: `node_modules/${file}`,
    packages: [name],
    protocol: 'http',
    args,
    ...overrides,
  }
}

/** A program of `tried` that calls `cluster.fork()`. */
function forkingProgram(
  name: string,
  file: string,
  packages: string[],
  overrides: ProgramOverrides = {},
): Program {
  return { ...localProgram(file, packages, { forks: true, ...overrides }), name }
}

const expectedJobOutput = { pattern: /job ran under primary \d+/g }

export const programs: readonly Program[] = [
  localProgram('express.cjs', ['express'], { posts: true }),
  localProgram('koa.cjs', ['koa']),
  localProgram('fastify.mjs', ['fastify'], { posts: true }),
  localProgram('nest.cjs', ['@nestjs/core', '@nestjs/platform-express']),
  localProgram('hapi.cjs', ['@hapi/hapi']),
  localProgram('restify.cjs', ['restify']),
  localProgram('polka.cjs', ['polka']),
  localProgram('yoga.cjs', ['graphql-yoga'], { protocol: 'graphql' }),
  localProgram('apollo.mjs', ['@apollo/server'], { protocol: 'graphql' }),
  localProgram('ws.cjs', ['ws'], {
    protocol: 'ws',
    extraProtocols: ['http', 'events'],
    posts: true,
  }),
  localProgram('socket-io.cjs', ['socket.io', 'socket.io-client'], { protocol: 'socket.io' }),
  localProgram('grpc.cjs', ['@grpc/grpc-js'], { protocol: 'grpc' }),
  localProgram('smtp.cjs', ['smtp-server', 'nodemailer'], { protocol: 'smtp' }),
  localProgram('ftp.cjs', ['ftp-srv', 'basic-ftp'], { protocol: 'ftp', upgrades: true }),
  packageCli('http-server', 'http-server/bin/http-server', ['site', '-p', 'PORT', '-s']),
  packageCli('serve', 'serve/build/main.js', ['site', '-l', 'PORT', '-L']),
  packageCli('json-server', 'json-server/lib/cli/bin.js', [
    'site/data.json',
    '--static',
    'site',
    '--port',
    'PORT',
    '--quiet',
  ]),
  packageCli(
    'vite',
    'vite/bin/vite.js',
    ['preview', '--outDir', 'site', '--port', 'PORT', '--bypass-lock'],
    { upgrades: true },
  ),
  packageCli('next', 'next/dist/bin/next', ['start', 'next-app', '-p', 'PORT'], {
    packages: ['next', '@opentelemetry/instrumentation-http'],
    env: { TRACER: './tried/tracer.cjs' },
    prepare: buildNext,
  }),
  {
    name: 'next-standalone',
    file: 'next-app/.next/standalone/next-app/server.js',
    packages: ['next'],
    protocol: 'http',
    args: [],
    prepare: buildNext,
  },
  {
    name: 'angular',
    file: 'angular-app/dist/server/server.mjs',
    packages: [],
    protocol: 'http',
    args: [],
    prepare: buildAngular,
  },
  localProgram('http.cjs', [], { posts: true }),
  localProgram('unix.cjs', [], { posts: true }),
  localProgram('https.cjs', [], { protocol: 'https', posts: true }),
  localProgram('http2.cjs', [], { protocol: 'http2' }),
  localProgram('http2-secure.cjs', [], { protocol: 'http2-secure' }),
  localProgram('net.cjs', [], { protocol: 'tcp' }),
  localProgram('tls.cjs', [], { protocol: 'tls' }),
  localProgram('exits.cjs', [], { posts: true }),
  localProgram('closes.cjs', [], { posts: true }),
  localProgram('terminator.cjs', ['http-terminator']),
  localProgram('stoppable.cjs', ['stoppable']),
  localProgram('terminus.cjs', ['@godaddy/terminus']),
  localProgram('late.cjs'),
  localProgram('again.cjs'),
  localProgram('zero.cjs'),
  localProgram('two-ports.cjs', [], { ports: 2, posts: true }),
  localProgram('two-hosts.cjs'),
  localProgram('cluster.cjs', [], { posts: true, forks: true }),
  forkingProgram('egg', 'egg/start.js', ['egg'], { prints: expectedJobOutput }),
  forkingProgram('total', 'total/index.js', ['total4'], {
    // Its primary may call `process.send` before it forks, and answers SIGTERM with exit code 1.
    expected: [/ by process\.send .*total:init/, /^kid \d+ ended with exit code 1$/],
  }),
  forkingProgram('poolifier', 'poolifier.cjs', ['poolifier']),
  forkingProgram('cfork', 'cfork/primary.cjs', ['cfork'], {
    posts: true,
    prints: expectedJobOutput,
    // cfork reports each disconnect, exit and fork on stderr.
    expected: [/\[cfork:master:\d+\] (new )?worker:/],
  }),
  forkingProgram('graceful-cluster', 'graceful-cluster.cjs', ['graceful-cluster'], { posts: true }),
  forkingProgram('throng', 'throng.cjs', ['throng'], { posts: true }),
  forkingProgram('prom-client', 'prom-client.cjs', ['prom-client'], { ports: 2 }),
  forkingProgram('rate-limiter', 'rate-limiter.cjs', ['rate-limiter-flexible']),
  packageCli(
    'moleculer',
    'moleculer/bin/moleculer-runner.js',
    ['--instances', '2', 'tried/moleculer'],
    {
      packages: ['moleculer', 'moleculer-web'],
      env: { LOGLEVEL: 'warn' },
      forks: true,
    },
  ),
  forkingProgram(
    'sticky',
    'sticky.cjs',
    ['@socket.io/sticky', '@socket.io/cluster-adapter', 'socket.io', 'socket.io-client'],
    {
      protocol: 'socket.io-session',
      // Connections that a worker was sent are not drained. They stay open while it waits for the
      // timers of their heartbeats, which is 25 s in each reload by default. It serves them
      // meanwhile, which looks like a computation on a busy machine.
      flags: ['--leave-timeout', '10s'],
      expected: [
        /^the app has unfinished background work: .*: (a computation, )?(a timer|\d+ timers)$/,
      ],
      prints: { pattern: /client \S+ connected under primary \d+/g, perClient: true },
    },
  ),
  localProgram('udp.cjs'),
  localProgram('thread.cjs', [], { warning: /by native code or in a thread/ }),
]
