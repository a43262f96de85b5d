/** The real side of a sequence: a temporary directory with its releases, commands and apps. */

import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fetchBody } from '../../support/clients/http.js'
import { isAlive, killAll, pidsWithEnv, waitUntil } from '../../support/harness/processes.js'
import { fixture, TestProcess } from '../../support/harness/test-process.js'
import type { Copy, Environment, Model } from './model.js'
import { type ServerName, type Setup, serverNames } from './sequence.js'

/** Root's commands would find all servers of the machine. */
const user = process.geteuid?.() === 0 ? { uid: 65_534 } : {}

const hasConfigFile = ({ shape }: Setup) => shape !== 'flags' && shape !== 'npm'
// Releases add and drop these options, which must not make them another server.
const hasEnvFile = (release: number) => release % 2 === 0
const hasAppArgs = (release: number) => release % 3 === 0

/** The report that operators-app.cjs has to give for a copy. */
export function expectedReport({ setup, disk }: Model, { release, env }: Copy): string {
  const id = `${release}`
  const config = hasConfigFile(setup) ? id : undefined
  const filesByMethod = {
    'in-place': `${disk.release}`,
    symlink: id,
    replace: id,
    recreate: release === disk.release ? id : 'none',
  }
  return JSON.stringify({
    code: id,
    files: filesByMethod[setup.deployMethod],
    config,
    envFile: hasEnvFile(release) ? config : undefined,
    arg: hasAppArgs(release) ? config : undefined,
    NODE_ENV: setup.shape === 'npm' ? 'script' : env.NODE_ENV,
    SECRET: env.SECRET,
    npm: setup.shape === 'npm' ? 'start' : undefined,
  })
}

function formatConfigFile(setup: Setup, release: number): string {
  const directory = setup.traits.includes('dirname') ? '__dirname' : "'.'"
  const servers = serverNames(setup).map((name) => {
    const options = [
      `name: '${name}'`,
      `app: ${directory} + '/${name}.js'`,
      name === 'web' ? 'kids: 1' : "listen: 'off'",
      `env: { FROM_CONFIG: '${release}' }`,
      hasEnvFile(release) ? "envFile: 'app.env'" : [],
      hasAppArgs(release) ? `appArgs: ['${release}']` : [],
    ]
    return `{ ${options.flat().join(', ')} }`
  })
  return `module.exports = ${setup.shape === 'list' ? `[${servers.join(', ')}]` : servers[0]}`
}

export class Site {
  readonly #root = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-')))
  readonly #setup: Setup
  readonly #cliPath: string
  readonly #appPath: string

  constructor(setup: Setup, cliPath: string) {
    this.#setup = setup
    this.#cliPath = cliPath
    this.#appPath = join(this.#root, setup.deployMethod === 'symlink' ? 'current' : 'shop')
    for (const name of ['.', 'home', 'run', 'releases', 'copies', 'copies/web', 'copies/worker']) {
      const path = join(this.#root, name)
      mkdirSync(path, { recursive: true, mode: 0o700 })
      if (user.uid !== undefined) chownSync(path, user.uid, user.uid)
    }
  }

  /** Puts a release at the app's path. */
  deploy(disk: Model['disk']): void {
    const { deployMethod } = this.#setup
    const directory = this.#writeRelease(disk)
    const appPath = this.#appPath
    if (deployMethod === 'symlink') {
      symlinkSync(directory, `${appPath}.next`)
      renameSync(`${appPath}.next`, appPath)
    } else if (disk.release === 1) renameSync(directory, appPath)
    else if (deployMethod === 'in-place') {
      for (const name of readdirSync(directory))
        renameSync(join(directory, name), join(appPath, name))
    } else {
      const oldPath = `${appPath}.old${disk.release - 1}`
      renameSync(appPath, oldPath)
      renameSync(directory, appPath)
      if (deployMethod === 'recreate') rmSync(oldPath, { recursive: true })
    }
  }

  #writeRelease({ release, broken }: Model['disk']): string {
    const directory = join(this.#root, 'releases', `${release}`)
    mkdirSync(directory)
    const write = (name: string, text: string) => writeFileSync(join(directory, name), text)
    write('page.txt', `${release}`)
    write('app.env', `FROM_FILE=${release}\n`)
    write('package.json', '{"name":"shop","scripts":{"start":"NODE_ENV=script node web.js"}}')
    if (hasConfigFile(this.#setup))
      write('preforkd.config.cjs', formatConfigFile(this.#setup, release))
    for (const name of serverNames(this.#setup)) {
      const args = JSON.stringify([this.#root, name, `${release}`])
      const code = `require(${JSON.stringify(fixture('operators-app.cjs'))})(...${args})`
      write(`${name}.js`, broken.includes(name) ? `throw new Error('broken ${release}')` : code)
    }
    return directory
  }

  /** Starts preforkd, as from a new shell in the app's directory or in the home directory. */
  startCommand(args: readonly string[], shell: Environment, isElsewhere: boolean): TestProcess {
    const home = join(this.#root, 'home')
    const cwd = isElsewhere ? home : this.#appPath
    const env = {
      ...shell,
      HOME: home,
      PWD: cwd,
      // Without the node_modules/.bin that `npm run` has added.
      PATH: `${dirname(process.execPath)}:/usr/bin:/bin`,
      XDG_RUNTIME_DIR: join(this.#root, 'run'),
      PREFORKD_TIME_SCALE: '10',
    }
    return new TestProcess([process.execPath, this.#cliPath, ...args], { ...user, cwd, env })
  }

  /** The live copies of an app, whichever parent has started them. */
  copyPids(name: ServerName): number[] {
    const directory = join(this.#root, 'copies', name)
    // Forget those that have exited, before their pids are used again.
    for (const pid of readdirSync(directory))
      if (!isAlive(Number(pid))) rmSync(join(directory, pid))
    return readdirSync(directory).map(Number)
  }

  /** Gets a fresh report from each live copy of an app. */
  async collectReports(name: ServerName): Promise<string[]> {
    const reports = this.copyPids(name).map(async (pid) => {
      const path = join(this.#root, 'copies', name, `${pid}`)
      truncateSync(path)
      try {
        process.kill(pid, 'SIGURG')
      } catch {
        // It has just exited.
      }
      let report = ''
      await waitUntil(() => {
        report = readFileSync(path, 'utf8')
        return report !== '' || !isAlive(pid)
      }, `a report of ${name}`)
      return report
    })
    return (await Promise.all(reports)).filter((report) => report !== '')
  }

  /** The report of the copy that serves a client. */
  fetchReport(): Promise<string> {
    return fetchBody(join(this.#root, 'web.sock'))
  }

  /** Whether two copies of the worker have ever run at once. */
  hasWorkerOverlapped(): boolean {
    return existsSync(join(this.#root, 'overlap'))
  }

  /** All processes that the commands have started. */
  livePids(): number[] {
    return pidsWithEnv(`HOME=${this.#root}/`)
  }

  /** Kills all processes, and deletes the directory. */
  async remove(): Promise<void> {
    await waitUntil(() => {
      const pids = this.livePids()
      killAll(pids)
      return pids.length === 0
    }, 'the end of all processes')
    rmSync(this.#root, { recursive: true, maxRetries: 3 })
  }
}
