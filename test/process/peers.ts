import { accessSync, constants } from 'node:fs'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import type { Test } from 'tap'
import { Started } from '../harness/started.js'

/** Where Debian puts daemons; not every user's PATH has it. */
const places = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin']

/** The path of a program; undefined where it is not installed. */
export function findPeer(name: string): string | undefined {
  return places
    .map((place) => join(place, name))
    .find((path) => {
      try {
        accessSync(path, constants.X_OK)
        return true
      } catch {
        return false
      }
    })
}

/** For `skip`: why a test cannot be run, or false. */
export function without(...names: string[]): string | false {
  const missing = names.filter((name) => findPeer(name) === undefined)
  return missing.length > 0 && `${missing.join(' and ')} not installed`
}

/** Whether a package can be imported that is no dependency of ours, but of one of ours. */
export function isInstalled(name: string): boolean {
  try {
    createRequire(import.meta.url).resolve(name)
    return true
  } catch {
    return false
  }
}

/** The configuration of an nginx in the foreground that writes to `directory` alone; `http` is what it serves. */
export function nginxConfig(directory: string, http: string): string {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  return `daemon off;
    master_process off;
    pid ${directory}/pid;
    error_log stderr;
    events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path ${directory}/${name};`).join('\n')}
      ${http}
    }`
}

/**
 * Starts a program in the foreground; it is killed after the test. `listeners` are descriptors that it gets from 3 on.
 * Throws where it is not installed.
 */
export function startPeer(
  t: Test,
  name: string,
  args: readonly string[],
  listeners: readonly number[] = [],
): Started {
  const path = findPeer(name)
  if (path === undefined) throw new Error(`${name} is not installed`)
  const inherits = Object.fromEntries(listeners.map((fd, i) => [3 + i, fd]))
  const peer = new Started([path, ...args], { inherits })
  t.teardown(() => peer.endBy('SIGKILL'))
  return peer
}
