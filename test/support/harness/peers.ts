import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Test } from 'tap'
import { TestProcess } from './test-process.js'

/** Includes the sbin directories, where Debian puts daemons and which not every PATH has. */
const searchPath = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin']

/** The path of a program; undefined if it is not installed. */
export function findProgram(name: string): string | undefined {
  return searchPath
    .map((directory) => join(directory, name))
    .find((path) => {
      try {
        accessSync(path, constants.X_OK)
        return true
      } catch {
        return false
      }
    })
}

/** A `skip` reason for tests that run a copy of Node.js, which would not find its libnode. */
export const skipIfNodeIsShared: string | false =
  Reflect.get(process.config.variables, 'node_shared') === true && 'this Node.js is a shared build'

/** A `skip` reason if any of the programs is missing, otherwise false. */
export function skipIfMissing(...names: string[]): string | false {
  const missingPrograms = names.filter((name) => findProgram(name) === undefined)
  return missingPrograms.length > 0 && `${missingPrograms.join(' and ')} not installed`
}

/**
 * A configuration for a foreground nginx that writes only to `directory`. `http` is the body of its
 * http block. Without `workers`, it is a single process.
 */
export function nginxConfig(
  directory: string,
  http: string,
  { workers = 0, connections = 512 } = {},
): string {
  const tempPathKinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  return `daemon off;
    ${workers === 0 ? 'master_process off' : `worker_processes ${workers}`};
    pid ${directory}/pid;
    error_log stderr;
    events { worker_connections ${connections}; }
    http {
      access_log off;
      ${tempPathKinds.map((name) => `${name}_temp_path ${directory}/${name};`).join('\n')}
      ${http}
    }`
}

/**
 * Starts a program that is killed after the test. It inherits `listeners` from descriptor 3 on.
 * Throws if it is not installed.
 */
export function startPeer(
  t: Test,
  name: string,
  args: readonly string[],
  listeners: readonly number[] = [],
): TestProcess {
  const path = findProgram(name)
  if (path === undefined) throw new Error(`${name} is not installed`)
  const inheritedFds = Object.fromEntries(listeners.map((fd, i) => [3 + i, fd]))
  const peer = new TestProcess([path, ...args], { inherits: inheritedFds })
  t.teardown(() => peer.signalAndWait('SIGKILL'))
  return peer
}
