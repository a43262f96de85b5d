/** Starts scripted-kid.ts as a real process, and plays its parent. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import type { Test } from 'tap'
import { encodeKidSettings, type KidSettings } from '../../../../src/protocol/kid-settings.js'
import { PROTOCOL_FEATURES } from '../../../../src/protocol/limits.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { policiesWith } from '../../../support/harness/policies.js'
import { waitUntil, withTimeout } from '../../../support/harness/processes.js'
import { connectQueued, openTestListener } from '../../system/sockets.js'
import type { ScriptContext } from './scripted-kid.js'

export interface KidOptions {
  /** Runs in the kid when its feature is attached. */
  readonly script?: (context: ScriptContext) => unknown
  /** Runs in the kid before any of its own code. */
  readonly preload?: () => unknown
  readonly settings?: Partial<KidSettings>
  readonly env?: NodeJS.ProcessEnv
  /** Starts the kid as the child of a shell, which then stands for its parent. */
  readonly hasShell?: boolean
}

/** With gaps between them, because Node.js marks consecutive descriptors close-on-exec itself. */
const fds = { listener: 40, commands: 42, statuses: 44 }

const defaultSettings = {
  serves: { kind: 'handler', path: 'handler.js', protocol: 'tcp' },
  policies: policiesWith(),
  overload: 'graceful',
  slots: 4,
  maxParked: 100,
  maxDetached: 100,
  stopTimeout: 600_000,
  logLevel: 'info',
  firstListenerFd: fds.listener,
}

let bundle: string | undefined

function bundleKid(): string {
  const { outputFiles } = buildSync({
    entryPoints: [fileURLToPath(new URL('scripted-kid.ts', import.meta.url))],
    bundle: true,
    platform: 'node',
    format: 'esm',
    // The kid finds its addon and pino from here.
    define: { 'import.meta.url': JSON.stringify(import.meta.url) },
    write: false,
  })
  return outputFiles.map(({ text }) => text).join('')
}

export type RunningKid = Awaited<ReturnType<typeof spawnKid>>

/** Starts a kid. It is killed after the test, if it is still running. */
export async function spawnKid(t: Test, options: KidOptions = {}) {
  const file = join(shortTempDirectory(t), 'kid.mjs')
  bundle ??= bundleKid()
  writeFileSync(file, bundle)
  const listener = await openTestListener(t)
  const stdio = new Array<'ignore' | 'pipe' | number>(fds.statuses + 1).fill('ignore')
  for (const fd of [1, 2, fds.commands, fds.statuses]) stdio[fd] = 'pipe'
  stdio[fds.listener] = listener.fd
  const nodeCommand = [process.execPath, file]
  const [program, ...args] = options.hasShell
    ? ['/bin/sh', '-c', '"$@"; exit', 'sh', ...nodeCommand]
    : nodeCommand
  const child = spawn(program as string, args, {
    stdio,
    // A kid signals its whole process group.
    detached: true,
    env: {
      PREFORKD_PROTOCOL: '1',
      PREFORKD_FEATURES: PROTOCOL_FEATURES.join(' '),
      PREFORKD_KID: '2',
      PREFORKD_INDEX: '0',
      PREFORKD_GENERATION: '1',
      PREFORKD_COMMAND_FD: `${fds.commands}`,
      PREFORKD_STATUS_FD: `${fds.statuses}`,
      PREFORKD_KID_SETTINGS: encodeKidSettings({ ...defaultSettings, ...options.settings }),
      LISTEN_FDS: '1',
      LISTEN_FDNAMES: 'web',
      KID_SCRIPT: options.script?.toString(),
      KID_PRELOAD: options.preload?.toString(),
      ...options.env,
    },
  })
  const pipeAt = (fd: number) => (child.stdio as unknown[])[fd] as Socket
  const commands = pipeAt(fds.commands).on('error', () => {})
  let [unread, stderr, isClosed, lastSeq] = ['', '', false, 0]
  pipeAt(fds.statuses).on('data', (data) => (unread += data))
  pipeAt(2).on('data', (data) => (stderr += data))
  const closed = once(child, 'close').finally(() => (isClosed = true))
  t.teardown(async () => {
    if (child.exitCode === null && child.signalCode === null) child.kill('SIGKILL')
    commands.destroy()
    await closed
  })

  const kid = {
    child,
    send: (command: string) => void commands.write(`${command}\n`),
    /** Waits for a line that starts with `prefix`. Returns all unread lines up to that one. */
    async readUntil(prefix: string): Promise<string[]> {
      const pattern = new RegExp(`^${prefix}.*\n`, 'm')
      await waitUntil(() => isClosed || pattern.test(unread), `the line ${prefix}`)
      const match = pattern.exec(unread)
      if (match === null) throw new Error(`the kid exited before ${prefix}: ${unread}${stderr}`)
      const text = unread.slice(0, match.index + match[0].length)
      unread = unread.slice(text.length)
      return text.trim().split('\n')
    },
    /** Sends a command, and returns the lines that the kid has written before the next one. */
    async ask(command: string): Promise<string[]> {
      kid.send(`${command}\nping`)
      return (await kid.readUntil('pong')).slice(0, -1)
    },
    /** Puts a client into the backlog. */
    connect: async () => (await connectQueued(t, listener)).on('error', () => {}).resume(),
    /** Connects a client, and waits until its handler has run. */
    async accept(): Promise<Socket> {
      const client = await kid.connect()
      await kid.ask(`accept ${++lastSeq} 0 1`)
      return client
    },
    /** Waits for the exit. Returns its status, the unread lines and stderr. */
    async exit() {
      const [code, signal] = await withTimeout(closed, 'the kid to exit')
      return { status: code ?? signal, lines: unread.split('\n').slice(0, -1), stderr }
    },
  }
  return kid
}

/** Starts a kid, and waits until it is ready. */
export async function startKid(t: Test, options: KidOptions = {}): Promise<RunningKid> {
  const kid = await spawnKid(t, options)
  await kid.readUntil('idle')
  return kid
}
