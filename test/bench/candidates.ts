/** Runs an unmodified app under each of the servers that are compared, with default settings. */

import { execFile, execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { computePoolLimits } from '../../src/options/parse.js'
import { close, openPipe } from '../../src/system/descriptors.js'
import { usableCpus } from '../../src/system/processes/cgroups.js'
import { readOrEmpty } from '../../src/system/processes/proc.js'
import { root } from '../docs-generator/pages.js'
import { buildNext } from '../suites/programs/folder.js'
import { resolveEndpoint } from '../support/clients/tcp.js'
import { freePorts, isListening } from '../support/harness/addresses.js'
import { type DistantLink, nearHost } from '../support/harness/distant-link.js'
import { waitUntil } from '../support/harness/processes.js'
import { cliPath, type TestProcess } from '../support/harness/test-process.js'
import { echoProgram } from './classic-servers.js'
import { wattVersion } from './packages.js'
import { cpuMs } from './process-costs.js'
import type { Server } from './results.js'
import { autoscalingPools } from './scenarios.js'
import {
  listProcessTree,
  searchPath,
  startProgram,
  startTimeoutMs,
  stopProgram,
} from './servers.js'
import { handlerArguments, handlerSlots } from './traffic.js'
import { clientCount } from './wrk.js'

/** What to run. */
export interface AppSpec {
  /** A file in `served`. */
  readonly file: string
  /** The same app as a TCP handler, which preforkd then runs instead. */
  readonly handler?: string
  /** The same app as an executable that speaks the kid protocol, which preforkd prefers to both. */
  readonly kid?: string
  /** The same app as an HTTP handler, for the candidate 'handler'. */
  readonly httpHandler?: string
  /** The autoscaling pools ignore this. */
  readonly workers: number
  /** Gives preforkd no `--kids`, so that it runs one copy. `workers` must be 1. */
  readonly isOneCopy?: boolean
  /** Further flags for preforkd. */
  readonly flags?: readonly string[]
  /** Further variables for the app. */
  readonly env?: Readonly<Record<string, string>>
  /** Appends the workers' stdout to the app's `outputFile`. */
  readonly logsToFile?: boolean
  /** A configuration file for preforkd, which then ignores all of the above. */
  readonly options?: object
  /** Runs the server at the near end of this link. preforkd then needs `options`. */
  readonly link?: DistantLink
}

/** An app whose workers all listen. */
export interface App {
  readonly server: Server
  /** The first of `ports`. Only the candidate 'ports' has several. */
  readonly port: number
  readonly ports: readonly number[]
  /** The command of the preforkd build that it was started with. */
  readonly preforkdCli: string
  /** Where the workers write if they load served/young-generation.mjs. */
  readonly youngGenerationFile: string
  /** Exists only with `logsToFile`. */
  readonly outputFile: string
  /** From the start of the command until all workers listened. */
  readonly startMs: number
  /** All its processes, starting with the supervisor. */
  pids(): number[]
  /** The CPU time that they have used so far. */
  cpuTimeUs(): number
  /**
   * Overwrites the app with another file from `served`, and runs the server's reload. Resolves to
   * the output of the reload command, whether that succeeds or not.
   */
  deploy(file: string, abort: AbortSignal): Promise<string>
  /** Does not drain, because a collapsed server has minutes of work queued. */
  stop(): Promise<void>
}

/** How to operate a server. The commands are arguments of node, and run in the app's folder. */
interface Commands {
  /** What runs `start` instead of node. */
  readonly program?: string
  readonly start: readonly string[]
  /** Starts the app, once the daemon that `start` runs has created its socket. */
  readonly client?: { readonly socket: string; readonly args: readonly string[] }
  /** Its workers do not report that they listen, so it is up once its port is open. */
  readonly hasSilentWorkers?: boolean
  /** Without a command, SIGHUP reloads. */
  readonly reload?: (pid: number) => readonly string[]
  /** Has no supervisor, so a deploy sends SIGTERM, waits for the exit, and runs `start` again. */
  readonly isUnsupervised?: boolean
  /** For a server that has files outside the app's folder to remove. */
  readonly stopSignal?: NodeJS.Signals
}

/** Otherwise pm2 reports its version to its makers, at its first start and then daily. */
const noTelemetry = {
  NEXT_TELEMETRY_DISABLED: '1',
  PM2_DISCRETE_MODE: 'true',
  PM2_DISABLE_VERSION_CHECK: 'true',
}

const outputName = 'output.log'

const flagsByServer: Partial<Record<Server, readonly string[]>> = {
  fifo: ['--queue-order', 'fifo'],
  inherit: ['--kid-output', 'inherit'],
}

/** The arguments that tell preforkd what its kids run. */
function kidArguments({ kid, handler }: AppSpec, port: number): string[] {
  if (kid !== undefined) {
    const command = `sh -c 'printf . >>"$LISTENING_FILE"; exec "$0"' '${kid}'`
    return ['--listen', `127.0.0.1:${port}`, '--kid', command]
  }
  return handler === undefined ? ['server.js'] : handlerArguments(`./${handler}`, port)
}

function commandsOf(
  server: Server,
  spec: AppSpec,
  port: number,
  packagesFolder: string,
  preforkdCli: string,
): Commands {
  const { workers, handler, httpHandler, flags = [] } = spec
  const findBin = (path: string) => {
    const file = join(packagesFolder, 'node_modules', path)
    if (existsSync(file)) return file
    throw new Error(`${path} could not be installed for Node.js ${process.version}`)
  }
  const underPm2Daemon = (app: readonly string[]): Commands => ({
    start: [findBin('pm2/lib/Daemon.js')],
    client: { socket: 'pm2/rpc.sock', args: [findBin('pm2/bin/pm2'), 'start', ...app] },
  })
  if (spec.options !== undefined) {
    const host = spec.link === undefined ? '127.0.0.1' : nearHost
    const address = `${host}:${port}${'tlsCert' in spec.options ? '?tls' : ''}`
    return {
      start:
        server === 'library'
          ? ['library.mjs', join(root, 'dist/index.js'), address]
          : [preforkdCli, '--config', 'options.json', '--listen', address],
      // A port in another network namespace cannot be probed.
      hasSilentWorkers: spec.link === undefined,
      stopSignal: 'SIGQUIT',
    }
  }
  switch (server) {
    case 'preforkd':
    case 'before':
    case 'fifo':
    case 'inherit':
    case 'log-pipe':
    case 'own-log':
      return {
        start: [
          preforkdCli,
          ...(spec.isOneCopy ? [] : ['--kids', `${workers}`]),
          ...flags,
          ...(flagsByServer[server] ?? []),
          ...kidArguments(spec, port),
        ],
        reload: (pid) => [preforkdCli, 'reload', '--pid', `${pid}`],
        stopSignal: 'SIGQUIT',
      }
    case 'library':
      throw new Error('the library needs options')
    case 'default':
      return { start: [preforkdCli, '--kids', 'auto', 'server.js'], stopSignal: 'SIGQUIT' }
    case 'handler': {
      const target = handler ? [`./${handler}`] : [`./${httpHandler}`, '--protocol', 'http']
      return {
        start: [preforkdCli, '--listen', `127.0.0.1:${port}`, '--handler', ...target],
        stopSignal: 'SIGQUIT',
      }
    }
    case 'cluster-rr':
    case 'fastify':
      return { start: ['cluster.mjs', 'rr', `${workers}`, 'server.js'] }
    case 'cluster-none':
      return { start: ['cluster.mjs', 'none', `${workers}`, 'server.js'] }
    case 'cluster-tick':
      return {
        start: ['-r', './retain-tick.cjs', 'cluster.mjs', 'none', `${workers}`, 'server.js'],
      }
    case 'minimal': {
      const addon = join(root, 'src/native/build/Release/preforkd.node')
      const slots = handler === undefined ? clientCount : handlerSlots
      const kid = `'${process.execPath}' minimal-kid.mjs '${addon}' ${slots}`
      return {
        start: [preforkdCli, '--kids', `${workers}`, '--listen', `127.0.0.1:${port}`, '--kid', kid],
        stopSignal: 'SIGQUIT',
      }
    }
    case 'pm2': {
      if (spec.logsToFile) {
        // The real daemon, because pm2-runtime would also print each line.
        const logFlags = ['--merge-logs', '--output', outputName]
        return underPm2Daemon(['server.js', '-i', `${workers}`, ...logFlags])
      }
      // Like `pm2 start`, but in the foreground.
      const runtime = [findBin('pm2/bin/pm2-runtime'), 'start', '--no-auto-exit']
      return {
        start: [...runtime, 'server.js', '-i', `${workers}`],
        reload: () => [findBin('pm2/bin/pm2'), 'reload', 'all'],
      }
    }
    case 'pm2-fork':
      return {
        ...underPm2Daemon(['server.js']),
        reload: () => [findBin('pm2/bin/pm2'), 'restart', 'all'],
      }
    case 'node':
      return { start: ['server.js'], isUnsupervised: true }
    case 'watt': {
      const cli = findBin('wattpm/bin/cli.js')
      // `restart` replaces the workers one by one, whereas `reload` stops the whole server.
      return { start: [cli, 'start'], reload: (pid) => [cli, 'restart', `${pid}`] }
    }
    case 'ports':
      return { start: ['server.js'] }
    case 'tcpserver':
      return {
        program: 'tcpserver',
        // No DNS or ident lookups, and Node's backlog, because the default is below `clientCount`.
        start: ['-H', '-R', '-l', '0', '-b', '511', '127.0.0.1', `${port}`, echoProgram],
        hasSilentWorkers: true,
      }
    case 'net-server':
      return {
        program: 'perl',
        start: ['echo-prefork.pl', `${port}`, `${workers}`],
        hasSilentWorkers: true,
      }
  }
}

/** Creates a project whose server.js is the app, and from which the packages resolve. */
function createProject(packagesFolder: string, spec: AppSpec, port: number): string {
  const { file, workers, options } = spec
  if (file === 'next.mjs') buildNext(packagesFolder)
  const folder = mkdtempSync(join(packagesFolder, 'app-'))
  const writeJson = (name: string, content: object) =>
    writeFileSync(join(folder, name), JSON.stringify(content))
  cpSync(new URL('served', import.meta.url), folder, { recursive: true })
  cpSync(join(folder, file), join(folder, 'server.js'))
  writeFileSync(join(folder, 'listening'), '')
  writeJson('package.json', { name: 'app', type: 'module', main: 'server.js' })
  if (options !== undefined) writeJson('options.json', options)
  writeJson('watt.json', {
    $schema: `https://schemas.platformatic.dev/@platformatic/node/${wattVersion}.json`,
    runtime: {
      server: { hostname: '127.0.0.1', port },
      workers,
      // Its metrics server has a fixed port.
      metrics: false,
      logger: { level: 'warn' },
    },
  })
  return folder
}

/**
 * Opens a pipe whose reader appends to the output file. It is unnamed, like a container's, because
 * one that is opened by a path does not support RWF_NOWAIT.
 */
function openLogPipe(folder: string) {
  const { readFd, writeFd } = openPipe()
  const reader = startProgram(['sh', '-c', `exec cat >>${outputName}`], {}, folder, { 0: readFd })
  close(readFd)
  return {
    stdio: { 1: writeFd, 2: writeFd },
    close(): Promise<void> {
      close(writeFd)
      return stopProgram(reader)
    },
  }
}

/** @throws Error with the server's last output, if not all workers listen */
export async function startApp(
  server: Server,
  spec: AppSpec,
  packagesFolder: string,
  preforkdCli = cliPath,
): Promise<App> {
  const portCount = server === 'ports' ? spec.workers : 1
  const port = await freePorts(portCount)
  const commands = commandsOf(server, spec, port, packagesFolder, preforkdCli)
  const { program = process.execPath, start, client, reload, stopSignal } = commands
  const ports = Array.from({ length: portCount }, (_, index) => port + index)
  const folder = createProject(packagesFolder, spec, port)
  const env = {
    ...noTelemetry,
    ...spec.env,
    ...(server === 'own-log' && { LOG_FILE: outputName }),
    PATH: searchPath,
    NODE_ENV: 'production',
    LISTENING_FILE: join(folder, 'listening'),
    YOUNG_GENERATION_FILE: join(folder, 'young-generation'),
    HOME: folder,
    PM2_HOME: join(folder, 'pm2'),
    TMPDIR: folder,
    XDG_RUNTIME_DIR: folder,
    PREFORKD_TMPDIR: folder,
  }

  const prefix = spec.link === undefined ? [] : ['nsenter', ...spec.link.near]
  const logPipe = server === 'log-pipe' ? openLogPipe(folder) : undefined
  if (spec.logsToFile && logPipe === undefined)
    prefix.push('sh', '-c', `exec "$0" "$@" >>${outputName} 2>&1`)
  if (client !== undefined) mkdirSync(env.PM2_HOME)
  const startedAt = performance.now()
  const startOnPort = (each: number) =>
    startProgram(
      [...prefix, program, ...start],
      { ...env, APP_PORT: `${each}` },
      folder,
      logPipe?.stdio,
    )
  let programs = ports.map(startOnPort)
  const supervisor = programs[0] as TestProcess
  const pids = () => programs.flatMap(listProcessTree)
  const stop = async () => {
    for (const each of programs) await stopProgram(each, stopSignal)
    await logPipe?.close()
    rmSync(folder, { recursive: true, force: true })
  }
  const workers = autoscalingPools.includes(server)
    ? computePoolLimits({}, usableCpus()).startKids
    : spec.workers
  const areAllListening = () => {
    if (supervisor.exit !== undefined) throw new Error(`it has exited with ${supervisor.exit}`)
    if (commands.hasSilentWorkers) return isListening(resolveEndpoint(port))
    return statSync(env.LISTENING_FILE).size >= workers
  }
  try {
    if (client !== undefined) {
      await waitUntil(() => existsSync(join(folder, client.socket)), 'the daemon', startTimeoutMs)
      const options = { cwd: folder, env: { ...env, APP_PORT: `${port}` }, timeout: startTimeoutMs }
      execFileSync(process.execPath, client.args, options)
    }
    await waitUntil(areAllListening, `${workers} workers to listen`, startTimeoutMs)
  } catch (error) {
    const output = supervisor.outputTail + readOrEmpty(join(folder, outputName))
    await stop()
    throw new Error(`${(error as Error).message}:\n${output}`)
  }

  return {
    server,
    port,
    ports,
    preforkdCli,
    youngGenerationFile: env.YOUNG_GENERATION_FILE,
    outputFile: join(folder, outputName),
    startMs: performance.now() - startedAt,
    pids,
    cpuTimeUs: () => 1_000 * cpuMs(pids()),
    async deploy(file, abort) {
      cpSync(join(folder, file), join(folder, 'server.js'))
      if (commands.isUnsupervised) {
        await Promise.all(programs.map((each) => each.signalAndWait('SIGTERM')))
        programs = ports.map(startOnPort)
        return ''
      }
      if (reload === undefined) {
        supervisor.signal('SIGHUP')
        return ''
      }
      const options = { cwd: folder, env, signal: abort }
      return new Promise((resolve) =>
        execFile(process.execPath, reload(supervisor.pid), options, (_error, stdout, stderr) =>
          resolve(stdout + stderr),
        ),
      )
    },
    stop,
  }
}
