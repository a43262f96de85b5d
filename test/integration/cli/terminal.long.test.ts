/**
 * The CLI on a terminal: what Ctrl-C and a hangup do to the parent, its kids and their child
 * processes.
 */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import {
  childPids,
  isAlive,
  readProcStat,
  waitUntil,
  withTimeout,
} from '../../support/harness/processes.js'
import { fixture } from '../../support/harness/run.js'
import { sessionOf } from '../process/procfs.js'
import { noTerminal, preforkdCommand, Terminal } from './pseudo-terminal.js'

const controlC = '\x03'

/**
 * Runs a shell command line on a terminal. `{}` in it stands for a server that logs to a file, and
 * `{2}` for two servers.
 */
class TerminalSession {
  readonly #logPath: string
  readonly terminal: Terminal
  #port = 0

  constructor(t: Test, line: string) {
    const directory = mkdtempSync(join(tmpdir(), 'preforkd-'))
    this.#logPath = join(directory, 'log')
    const handler = fixture('handlers/holds.js')
    const options = { handler, listen: '127.0.0.1:0', kids: 1, logFile: this.#logPath }
    const servers = [
      { name: 'one', ...options },
      { name: 'two', ...options, logFile: `${this.#logPath}-of-two` },
    ]
    const writeConfig = (name: string, configuration: unknown) => {
      writeFileSync(join(directory, name), JSON.stringify(configuration))
      return `${preforkdCommand} --config ${name}`
    }
    const run = line
      .replace('{}', writeConfig('one.json', options))
      .replace('{2}', writeConfig('two.json', servers))
    this.terminal = new Terminal(t, run, directory)
    t.teardown(async () => {
      const pid = this.#findInLog(/pid (\d+)/)
      if (pid !== undefined && isAlive(Number(pid))) process.kill(Number(pid), 'SIGKILL')
      rmSync(directory, { recursive: true })
    })
  }

  /** Resolves with the server's pid once it is ready. */
  async ready(): Promise<number> {
    const pid = Number(await this.logged(/pid (\d+)/))
    this.#port = Number(await this.logged(/on 127\.0\.0\.1:(\d+)/))
    return pid
  }

  async logged(pattern: RegExp): Promise<string> {
    await waitUntil(() => this.#findInLog(pattern) !== undefined, `a log line like ${pattern}`)
    return this.#findInLog(pattern) as string
  }

  client(): Client {
    return new Client(this.#port)
  }

  #findInLog(pattern: RegExp): string | undefined {
    if (!existsSync(this.#logPath)) return undefined
    const [whole, part] = pattern.exec(readFileSync(this.#logPath, 'utf8')) ?? []
    return part ?? whole
  }
}

for (const [how, line] of [
  ['in place of the shell', 'exec {}'],
  ['by the shell', '{}; true'],
  ['with its output redirected', 'exec {} >/dev/null 2>&1'],
  ['together with another server', 'exec {2}'],
] as const) {
  test(`terminal hangup: a server started ${how} stops gracefully and drops no client`, {
    skip: noTerminal,
  }, async (t) => {
    const session = new TerminalSession(t, line)
    const pid = await session.ready()
    const parentPid = readProcStat(pid)?.parent as number
    process.kill(pid, 'SIGHUP')
    await session.logged(/reloaded: generation 2/)
    const client = session.client()
    await client.answered
    session.terminal.hangUp()
    await session.logged(/stops gracefully/)
    client.send('still there')
    await client.waitFor(/still there/)
    t.equal((await client.end()).result, 'ok')
    await waitUntil(() => !isAlive(pid), 'the server to end')
    await session.logged(/"stopped"/)
    // That is the shell or the multi-server supervisor.
    await waitUntil(() => !isAlive(parentPid), "the server's parent process to exit")
  })
}

test('Ctrl-C: drops no client until it is pressed again', { skip: noTerminal }, async (t) => {
  for (const waitsForClient of [true, false]) {
    const session = new TerminalSession(t, 'exec {}')
    const pid = await session.ready()
    const client = session.client()
    await client.answered
    const startedAt = performance.now()
    session.terminal.type(controlC)
    await session.logged(/stops gracefully/)
    if (waitsForClient) {
      client.send('still there')
      await client.waitFor(/still there/)
      t.equal((await client.end()).result, 'ok')
    } else {
      // A second SIGINT within a second counts as the same one, because npm forwards what the group
      // already got.
      await waitUntil(() => performance.now() - startedAt > 1_100, 'a second to pass')
      await session.terminal.waitForOutput(/press Ctrl-C again to stop at once/)
      session.terminal.type(controlC)
    }
    // After a second Ctrl-C, the server exits although its client is still connected.
    await waitUntil(() => !isAlive(pid), 'the server to end')
    await client.outcome
  }
})

for (const line of ['nohup {}', 'setsid -w {}']) {
  test(`with ${line.split(' ')[0]}, a server outlives its terminal, and HUP reloads it`, {
    skip: noTerminal,
  }, async (t) => {
    const session = new TerminalSession(t, line)
    const pid = await session.ready()
    session.terminal.hangUp()
    process.kill(pid, 'SIGHUP')
    // Under nohup the hangup sends a SIGHUP too, and the later reload may abort the earlier one.
    await session.logged(/reloaded: generation [23]/)
    const client = session.client()
    await client.answered
    await client.end()
    process.kill(pid, 'SIGTERM')
    await waitUntil(() => !isAlive(pid), 'the server to end')
  })
}

test('Ctrl-C: stops the server, its kids and their child processes; kids have no terminal', {
  skip: noTerminal,
}, async (t) => {
  const handler = fixture('handlers/starts-a-program-at-once.js')
  const line = `exec ${preforkdCommand} --handler '${handler}' --listen 127.0.0.1:0 --kids 1`
  const session = new Terminal(t, line)
  await session.waitForOutput(/ready: 1 kid/)
  const [parent = 0] = childPids(session.process.pid as number)
  const [kid = 0] = childPids(parent)
  const [program = 0] = childPids(kid)
  t.ok([parent, kid, program].every(isAlive), 'all three processes are running')
  t.not(sessionOf(parent).terminal, 0, 'the parent is on the terminal')
  t.equal(sessionOf(kid).terminal, 0)

  session.type(controlC)
  t.equal(await withTimeout(session.ended, 'the server to end'), 0, session.shown)
  t.match(session.shown, /stops gracefully/)
  await waitUntil(() => ![kid, program].some(isAlive), 'kid and program to be gone')
})

test('terminal: an app prints colors as under node, but its child processes do not', {
  skip: noTerminal,
}, async (t) => {
  const directory = t.testdir({
    'app.cjs': `
      const piped = require('node:child_process').execFileSync(process.execPath, ['-p', '7'])
      console.log({ answer: 42, piped: piped.toString() })
      process.exit()`,
  })
  const printedBy = async (command: string) => {
    const terminal = new Terminal(t, `${command} app.cjs`, directory)
    await withTimeout(terminal.ended, 'the end of the app')
    return /\{ answer.*\}/.exec(terminal.shown)?.[0]
  }
  const job = `${preforkdCommand} --listen off --auto-restart off --control off`
  const underNode = await printedBy(`'${process.execPath}'`)
  t.match(underNode, '\x1b[33m42')
  t.equal(await printedBy(job), underNode)
  t.notMatch(await printedBy(`NO_COLOR=1 ${job}`), '\x1b')
})
