/** Runs real database servers on loopback, each with its data in a temporary folder. */

import { chownSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { freePorts } from '../../../support/harness/addresses.js'
import { TestProcess } from '../../../support/harness/test-process.js'

interface Database {
  readonly initCommand?: (folder: string) => string[]
  readonly args: (folder: string, port: number) => string[]
  readonly readyText: string
}

/** By the name of the server's program. */
const databases = {
  mongod: {
    args: (folder, port) => [
      `--dbpath=${folder}`,
      '--bind_ip=127.0.0.1',
      `--port=${port}`,
      '--nounixsocket',
    ],
    readyText: 'Waiting for connections',
  },
  mysqld: {
    initCommand: (folder) => [
      'mysqld',
      '--no-defaults',
      '--initialize-insecure',
      `--datadir=${folder}`,
    ],
    args: (folder, port) => [
      '--no-defaults',
      `--datadir=${folder}`,
      `--socket=${folder}/socket`,
      '--bind-address=127.0.0.1',
      `--port=${port}`,
      '--mysqlx=OFF',
    ],
    readyText: 'ready for connections',
  },
  postgres: {
    initCommand: (folder) => ['initdb', '--no-sync', '--auth=trust', '--username=postgres', folder],
    args: (folder, port) => ['-D', folder, '-k', folder, '-h', '127.0.0.1', '-p', `${port}`],
    readyText: 'ready to accept connections',
  },
  'redis-server': {
    args: (_, port) => ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''],
    readyText: 'Ready to accept connections',
  },
} satisfies Record<string, Database>

export type DatabaseName = keyof typeof databases

const nobody = 65_534

/** Whether the server is on the PATH. */
export function isInstalled(name: DatabaseName): boolean {
  return (process.env.PATH ?? '').split(delimiter).some((folder) => existsSync(join(folder, name)))
}

/** Runs the server until `use` has finished. */
export async function withDatabase<Result>(
  name: DatabaseName,
  use: (port: number) => Promise<Result>,
): Promise<Result> {
  const { initCommand, args, readyText }: Database = databases[name]
  const cwd = mkdtempSync(join(tmpdir(), `preforkd-${name}-`))
  // PostgreSQL and MySQL refuse to run as root.
  const isRoot = process.getuid?.() === 0
  if (isRoot) chownSync(cwd, nobody, nobody)
  const options = { cwd, timeoutMs: 120_000, ...(isRoot && { uid: nobody }) }
  let server: TestProcess | undefined
  try {
    const init = initCommand && new TestProcess(initCommand(cwd), options)
    if (init && (await init.ended) !== 0)
      throw new Error(`cannot set up ${name}:\n${init.outputTail}`)
    const port = await freePorts(1)
    server = new TestProcess([name, ...args(cwd, port)], options)
    await server.waitForOutput(readyText)
    return await use(port)
  } finally {
    await server?.signalAndWait('SIGTERM')
    rmSync(cwd, { recursive: true, force: true })
  }
}
