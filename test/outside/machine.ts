/** A booted systemd in namespaces of its own, with the units of examples/systemd; all that runs there ends with it. */

import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { lookAt, offspring, until } from '../harness/processes.js'

const run = promisify(execFile)

const apart = ['--mount', '--pid', '--uts', '--ipc', '--fork', '--kill-child']
/** Only systemd itself may be in the control group that it manages, and it must see no other. */
const enter = 'echo 0 >"$1/cgroup.procs"; shift; exec unshare --cgroup sh test/outside/boot.sh "$@"'

export class Machine {
  readonly name = 'service'
  readonly #group: string
  readonly #process: ChildProcess
  #systemd = 0

  /** What it mounts is in /run, which is ours. */
  constructor(tree: string) {
    for (const place of ['/run/boot', '/run/cgroup']) mkdirSync(place)
    execFileSync('mount', ['-t', 'cgroup2', 'cgroup2', '/run/cgroup'])
    this.#group = `/run/cgroup/preforkd-systemd-${Date.now()}`
    mkdirSync(this.#group)
    const words = [this.#group, tree, '/run/boot', process.cwd(), process.execPath]
    this.#process = spawn('unshare', [...apart, 'sh', '-c', enter, 'sh', ...words], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
  }

  async boot(): Promise<void> {
    const first = () => offspring(this.#process.pid as number)[0]
    // Before it is systemd, it sees the files of this machine, and systemctl would ask this machine's systemd.
    const isSystemd = () => {
      if (this.#process.exitCode !== null) throw new Error('the tree does not boot')
      this.#systemd = first() ?? 0
      return lookAt(this.#systemd)?.name === 'systemd'
    }
    await until(isSystemd, 'systemd to be process 1')
    // It says "degraded" where a unit of the tree cannot run in namespaces.
    const isUp = async () =>
      /running|degraded/.test(await this.try('systemctl', 'is-system-running'))
    await until(isUp, 'systemd to come up', 60_000)
  }

  /** Runs a command in there, and returns what it prints. Throws if it fails. */
  async do(...words: string[]): Promise<string> {
    const target = ['--all', '--target', String(this.#systemd), '--', ...words]
    return (await run('nsenter', target, { timeout: 100_000 })).stdout.trim()
  }

  /** The same for a command that says something by failing. */
  try(...words: string[]): Promise<string> {
    return this.do(...words).catch((error: { stdout?: string }) => error.stdout?.trim() ?? '')
  }

  /** A property of the service, as `systemctl show` has it. */
  property(name: string): Promise<string> {
    return this.do('systemctl', 'show', '--value', '--property', name, 'preforkd.service')
  }

  /** Adds settings to the service. */
  async set(name: string, settings: string): Promise<void> {
    const folder = '/etc/systemd/system/preforkd.service.d'
    mkdirSync(`/proc/${this.#systemd}/root${folder}`, { recursive: true })
    this.write(join(folder, `${name}.conf`), `[Service]\n${settings}\n`)
    await this.do('systemctl', 'daemon-reload')
  }

  /** Writes a file in there. */
  write(path: string, text: string): void {
    writeFileSync(`/proc/${this.#systemd}/root${path}`, text)
  }

  /** The numbers of the requests that its handlers have had. */
  begun(): number[] {
    const path = `/proc/${this.#systemd}/root/var/lib/private/ledger/begun`
    return readFileSync(path, 'latin1').split('\n').filter(Boolean).map(Number)
  }

  /** The processes of the service, as numbered out here. */
  pids(): number[] {
    try {
      const path = join(this.#group, 'system.slice/preforkd.service/cgroup.procs')
      return readFileSync(path, 'latin1').split('\n').filter(Boolean).map(Number)
    } catch {
      return []
    }
  }

  async end(): Promise<void> {
    if (this.#process.exitCode === null && this.#process.signalCode === null) {
      const exit = once(this.#process, 'exit')
      this.#process.kill('SIGKILL')
      await exit
    }
    await until(() => remove(this.#group), 'the control groups to be empty')
  }
}

/** Removes a control group and those in it; says whether it could. */
function remove(group: string): boolean {
  try {
    for (const entry of readdirSync(group, { withFileTypes: true })) {
      if (entry.isDirectory() && !remove(join(group, entry.name))) return false
    }
    rmdirSync(group)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false
    throw error
  }
}
