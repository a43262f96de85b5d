/** A reader of the guide: an ordinary user with a home directory and an app, who types commands. */

import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../docs-generator/pages.js'
import { freePorts, shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { cliPath } from '../../support/harness/test-process.js'
import { asOrdinaryUser, makeUserDirectory } from '../cli/user-session.js'

const commandTimeoutMs = 120_000
const guidePorts = ['3000', '3001', '8000', '8001', '8443']

const serverSource = `
  require('node:http').createServer((_, response) => response.end('hello\\n'))
    .listen(process.env.PORT ?? 3000)`

/** The files that the guide takes for granted. */
const projectFiles = {
  'package.json': '{ "scripts": { "start": "node server.js" } }',
  'server.js': serverSource,
  'server.ts': `const typed: number = 1${serverSource}`,
  'worker.js': 'setInterval(() => {}, 1000)',
  'cleanup.js': "console.log('cleaned')",
  'ecosystem.config.js': "module.exports = { apps: [{ name: 'api', script: 'server.js' }] }",
  '.env': 'A=1',
  'views/index.html': '',
  'srv/shop/releases/41/server.js': serverSource,
  'srv/shop/releases/42/server.js': serverSource,
}

/**
 * Stand-ins for what needs root or systemd. They fail for a unit that preforkd has not installed,
 * and `start` runs its command. `npm run suite -- outside startup` uses the real systemd.
 */
const standIns = {
  sudo: 'test "$*" = "loginctl enable-linger $USER"',
  journalctl: 'grep -qx "SyslogIdentifier=$3" ~/.config/systemd/user/"$3".service',
  systemctl: `
    test "$1" = --user; verb=$2
    case $verb in show | daemon-reload) exit;; esac
    for name; do :; done
    unit=~/.config/systemd/user/\${name%.service}.service
    setting() { sed -n "s/^$1=//p" "$unit"; }
    cd "$(setting WorkingDirectory)"; test -f "$unit"
    case $verb in
      enable) ;;
      start) $(setting ExecStart) --daemon > /dev/null;;
      disable) preforkd stop > /dev/null;;
      *) exit 1;;
    esac`,
}

export class Reader {
  readonly home: string
  readonly #t: Test
  readonly #firstPort: number

  static async create(t: Test): Promise<Reader> {
    return new Reader(t, await freePorts(guidePorts.length))
  }

  private constructor(t: Test, firstPort: number) {
    this.#t = t
    this.#firstPort = firstPort
    this.home = shortTempDirectory(t)
    for (const [name, text] of Object.entries(projectFiles)) this.write(name, text)
    symlinkSync('releases/41', join(this.home, 'srv/shop/current'))
    mkdirSync(join(this.home, 'node_modules'))
    symlinkSync(root, join(this.home, 'node_modules/preforkd'))
    for (const name of ['tsx', 'prom-client']) {
      symlinkSync(join(root, 'node_modules', name), join(this.home, 'node_modules', name))
    }
    const scripts = {
      ...standIns,
      npx: 'exec "$@"',
      preforkd: `exec '${process.execPath}' '${cliPath}' "$@"`,
    }
    for (const [name, script] of Object.entries(scripts)) {
      this.write(`bin/${name}`, `#!/bin/sh -e\n${script}\n`)
      chmodSync(join(this.home, 'bin', name), 0o755)
    }
  }

  /** Replaces the guide's ports with free ones, and moves its absolute paths into `home`. */
  localize(text: string): string {
    return text
      .replaceAll(/\b\d{4}\b/g, (number) =>
        guidePorts.includes(number) ? `${this.#firstPort + guidePorts.indexOf(number)}` : number,
      )
      .replaceAll(/(?<![\w.])\/(srv\/shop|etc\/ssl|var\/tmp)\//g, `${this.home}/$1/`)
  }

  /** Puts the guide's ports back into some output. */
  #restorePorts(output: string): string {
    return output.replaceAll(/(?<=:)\d+\b/g, (port) => guidePorts[+port - this.#firstPort] ?? port)
  }

  write(name: string, text: string): void {
    let path = this.home
    for (const part of name.split('/')) {
      makeUserDirectory(path)
      path = join(path, part)
    }
    writeFileSync(path, this.localize(text))
  }

  #startShell(script: string): CliRun {
    const { home } = this
    const PATH = `${home}/bin:${dirname(process.execPath)}:${process.env.PATH}`
    const env = { PATH, HOME: home, USER: 'reader', XDG_RUNTIME_DIR: home, TERM: 'xterm' }
    const options = { node: 'sh', program: '-ec', cwd: home, env, ...asOrdinaryUser }
    return new CliRun(this.#t, [this.localize(script)], options)
  }

  /** Starts a command that keeps running, as in another terminal. */
  start(command: string): CliRun {
    return this.#startShell(`exec ${command}`)
  }

  /** Saves each code block of a page that is marked with a file name. */
  saveFilesOf(markdown: string): void {
    const markedBlocks = markdown.matchAll(/^<!-- file: (\S+) -->\n```\w+\n(.*?)^```$/gms)
    for (const [, name = '', text = ''] of markedBlocks) this.write(name, text)
  }

  /** Runs a script to its end, asserts that it succeeds, and returns its stdout. */
  async type(script: string): Promise<string> {
    const shell = this.#startShell(script)
    const code = await withTimeout(shell.ended, script, commandTimeoutMs)
    this.#t.equal(code, 0, `${script.split('\n', 1)}\n${code === 0 ? '' : shell.stderr}`.trimEnd())
    return this.#restorePorts(shell.stdout)
  }

  /** Types a command on a terminal, and presses Ctrl-C once its output shows that it works. */
  async typeUntilCtrlC(command: string): Promise<void> {
    this.write('typed.sh', `stty cols 120 rows 40; exec ${command}`)
    const shell = this.#startShell(`
      rm -f keyboard; mkfifo keyboard
      exec script -qec 'exec sh typed.sh' /dev/null 0<> keyboard`)
    const signOfLife = /ready: |canary: generation|Serving/
    await waitUntil(() => signOfLife.test(shell.stdout) || shell.exit !== undefined, command)
    this.#t.equal(shell.exit, undefined, `${command} keeps running\n${shell.stdout}`.slice(0, 500))
    if (shell.exit === undefined) writeFileSync(join(this.home, 'keyboard'), '\x03')
    await withTimeout(shell.ended, `${command} to end`)
  }
}
