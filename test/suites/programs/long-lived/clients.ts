/** The servers of the long-lived suite, and the real programs that are their clients. */

import { type ChildProcess, spawn } from 'node:child_process'

export interface RecordClient {
  send(record: string): void
  /** Whether the client has received the confirmation, if it shows one at all. */
  isConfirmed(record: string): boolean
  close(): void
}

export interface LongLivedServer {
  /** The module in ./servers. */
  readonly name: string
  readonly clientProgram: string
  readonly clientCount: number
  /** Few enough for these clients to make the pool grow. 100 is the default of an app. */
  readonly slots: number
  readonly flags?: readonly string[]
  /** Whether the server takes its time with a record whose name starts with `slow`. */
  readonly hasSlowRecords?: boolean
  /** Whether a client has a connection per record, instead of one for all. */
  readonly connectsPerRecord?: boolean
  connect(port: number): RecordClient
}

const host = '127.0.0.1'

/** Without HOME, so that the program reads none of the user's configuration. */
function startProgram(command: string, stdout: 'pipe' | 'ignore' = 'ignore'): ChildProcess {
  const [file = '', ...args] = command.split(' ')
  return spawn(file, args, { stdio: ['pipe', stdout, 'ignore'], env: { PATH: process.env.PATH } })
}

/** A program that keeps one connection, and sends each line of its input. */
function startLineClient(command: string, echoes = false): RecordClient {
  const child = startProgram(command, echoes ? 'pipe' : 'ignore')
  let output = ''
  child.stdout?.on('data', (bytes) => {
    output += bytes
  })
  // A client that has exited shows as a missing record.
  child.stdin?.on('error', () => {})
  return {
    send: (record) => void child.stdin?.write(`${record}\n`),
    isConfirmed: (record) => !echoes || output.includes(`${record}\n`),
    close: () => void child.kill('SIGKILL'),
  }
}

function createMailClient(port: number): RecordClient {
  const command = [
    `swaks --server ${host} --port ${port} --tls-on-connect --timeout 120`,
    '--helo localhost --from a@localhost --to b@localhost',
    '--proxy-family TCP4 --proxy-source 192.0.2.7 --proxy-source-port 4000',
    '--proxy-dest 192.0.2.1 --proxy-dest-port 465',
  ].join(' ')
  const runs = new Map<string, ChildProcess>()
  return {
    send: (record) => void runs.set(record, startProgram(`${command} --h-Subject ${record}`)),
    isConfirmed: (record) => runs.get(record)?.exitCode === 0,
    close() {
      for (const child of runs.values()) child.kill('SIGKILL')
    },
  }
}

const sshFlags = [
  '-F /dev/null -o BatchMode=yes -o IdentityFile=none -o PubkeyAuthentication=no',
  '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
].join(' ')

export const longLivedServers: readonly LongLivedServer[] = [
  {
    name: 'aedes',
    clientProgram: 'mosquitto_pub',
    clientCount: 500,
    slots: 100,
    connect: (port) => startLineClient(`mosquitto_pub -h ${host} -p ${port} -t records -q 1 -l`),
  },
  {
    name: 'ssh2',
    clientProgram: 'ssh',
    clientCount: 16,
    slots: 4,
    hasSlowRecords: true,
    connect: (port) => startLineClient(`ssh ${sshFlags} -p ${port} test@${host} save`, true),
  },
  {
    name: 'smtp-server',
    clientProgram: 'swaks',
    clientCount: 8,
    slots: 2,
    flags: ['--proxy-protocol', 'required'],
    hasSlowRecords: true,
    connectsPerRecord: true,
    connect: createMailClient,
  },
  {
    name: 'syslog',
    clientProgram: 'logger',
    clientCount: 40,
    slots: 10,
    connect: (port) => startLineClient(`logger --tcp --server ${host} --port ${port}`),
  },
]
