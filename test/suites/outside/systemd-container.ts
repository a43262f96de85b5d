/**
 * Boots systemd in its own namespaces, with the units from examples/systemd. All its processes die
 * with it.
 */

import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { childPids, readProcStat, waitUntil } from '../../support/harness/processes.js'

const execFileAsync = promisify(execFile)

const unshareFlags = ['--mount', '--pid', '--uts', '--ipc', '--fork', '--kill-child']
/** systemd must be alone in the cgroup that it manages, and must not see any other. */
const enterScript =
  'echo 0 >"$1/cgroup.procs"; shift; exec unshare --cgroup sh test/suites/outside/boot.sh "$@"'

export class SystemdContainer {
  readonly name = 'service'
  readonly #cgroupPath: string
  readonly #process: ChildProcess
  #systemdPid = 0

  /** Mounts only under /run, which is private to the scenario. */
  constructor(tree: string) {
    for (const mountPoint of ['/run/boot', '/run/cgroup']) mkdirSync(mountPoint)
    execFileSync('mount', ['-t', 'cgroup2', 'cgroup2', '/run/cgroup'])
    this.#cgroupPath = `/run/cgroup/preforkd-systemd-${Date.now()}`
    mkdirSync(this.#cgroupPath)
    const args = [this.#cgroupPath, tree, '/run/boot', process.cwd(), process.execPath]
    this.#process = spawn('unshare', [...unshareFlags, 'sh', '-c', enterScript, 'sh', ...args], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
  }

  async boot(): Promise<void> {
    const firstChildPid = () => childPids(this.#process.pid as number)[0]
    // Until it has become systemd, it sees the host's files, and systemctl would talk to the host's
    // systemd.
    const isSystemd = () => {
      if (this.#process.exitCode !== null) throw new Error('the tree does not boot')
      this.#systemdPid = firstChildPid() ?? 0
      return readProcStat(this.#systemdPid)?.name === 'systemd'
    }
    await waitUntil(isSystemd, 'systemd to be process 1')
    // The state is "degraded" if some unit of the tree cannot run in namespaces.
    const isUp = async () =>
      /running|degraded/.test(await this.tryExec('systemctl', 'is-system-running'))
    await waitUntil(isUp, 'systemd to come up', 60_000)
  }

  /** Runs a command in the container and returns its stdout. Throws if it fails. */
  async exec(...words: string[]): Promise<string> {
    const target = ['--all', '--target', String(this.#systemdPid), '--', ...words]
    return (await execFileAsync('nsenter', target, { timeout: 100_000 })).stdout.trim()
  }

  /** Runs a shell script as a user with only the variables in `env`. Throws if it fails. */
  async execAs(uid: number, env: readonly string[], script: string): Promise<string> {
    const target = ['--all', '--target', String(this.#systemdPid), `-S${uid}`, `-G${uid}`, '--']
    const command = ['/usr/bin/env', '-i', ...env, 'bash', '-ec', `cd; ${script}`]
    return (await execFileAsync('nsenter', [...target, ...command], { timeout: 100_000 })).stdout
  }

  /** Like `exec`, but also returns the stdout of a command that fails. */
  tryExec(...words: string[]): Promise<string> {
    return this.exec(...words).catch((error: { stdout?: string }) => error.stdout?.trim() ?? '')
  }

  /** Reads a property of the service with `systemctl show`. */
  property(name: string): Promise<string> {
    return this.exec('systemctl', 'show', '--value', '--property', name, 'preforkd.service')
  }

  /** Adds a drop-in file with settings for the service. */
  async addDropIn(name: string, settings: string): Promise<void> {
    const folder = '/etc/systemd/system/preforkd.service.d'
    mkdirSync(`/proc/${this.#systemdPid}/root${folder}`, { recursive: true })
    this.write(join(folder, `${name}.conf`), `[Service]\n${settings}\n`)
    await this.exec('systemctl', 'daemon-reload')
  }

  /** Writes a file in the container. */
  write(path: string, text: string): void {
    writeFileSync(`/proc/${this.#systemdPid}/root${path}`, text)
  }

  /** The numbers of the requests that the service's handlers have started. */
  startedRequests(): number[] {
    const path = `/proc/${this.#systemdPid}/root/var/lib/private/ledger/begun`
    return readFileSync(path, 'latin1').split('\n').filter(Boolean).map(Number)
  }

  /** The pids of the service's processes, as seen from outside the container. */
  pids(): number[] {
    try {
      const path = join(this.#cgroupPath, 'system.slice/preforkd.service/cgroup.procs')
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
    await waitUntil(() => removeCgroup(this.#cgroupPath), 'the control groups to be empty')
  }
}

/** Removes a cgroup and its children. Returns false if it is still in use. */
function removeCgroup(group: string): boolean {
  try {
    for (const entry of readdirSync(group, { withFileTypes: true })) {
      if (entry.isDirectory() && !removeCgroup(join(group, entry.name))) return false
    }
    rmdirSync(group)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false
    throw error
  }
}
