/**
 * The columns of the fault matrix: the server variants that each row runs against, such as TLS or a
 * concurrent reload.
 */

import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { makeCertificate } from '../process/certificates.js'
import type { Bed } from './bed.js'
import type { Need } from './needs.js'
import type { Launch } from './server.js'

export const columns = ['plain', 'TLS', 'program', 'reload', 'upgrade'] as const

export type Column = (typeof columns)[number]

/** The system requirements of each column. */
export const needsOf: Partial<Record<Column, readonly Need[]>> = { TLS: ['openssl'] }

const program = fileURLToPath(new URL('./program.js', import.meta.url))

/** Adapts a server launch to a column. */
export function inColumn(launch: Launch, column: Column, bed: Bed): Launch {
  switch (column) {
    case 'plain':
      return launch
    case 'TLS':
      return { ...withTls(launch, bed.directory), secure: true }
    case 'program':
      return withProgram(launch)
    case 'reload':
      return { ...launch, meanwhile: column }
    case 'upgrade':
      return { ...launch, meanwhile: column, gate: bed.path(`gate-${bed.servers.length}`) }
  }
}

function withTls(launch: Launch, directory: string): Launch {
  const { cert, key } = makeCertificate(directory)
  const secure = (place: unknown) => `${place}${String(place).includes('?') ? '&' : '?'}tls`
  const { args, options } = launch
  if (args !== undefined) {
    const listen = replaced(args, '--listen', (place) => ['--listen', secure(place)])
    return { ...launch, args: [...listen, '--tls-cert', cert, '--tls-key', key] }
  }
  const listen = [options?.listen ?? usualPlace].flat().map(secure)
  return { ...launch, options: { ...options, listen, tlsCert: cert, tlsKey: key } }
}

/**
 * Wraps the handler in a program that calls listen(). It chooses its own address unless the row
 * sets one.
 */
function withProgram(launch: Launch): Launch {
  const { args, options } = launch
  // Rows rely on kids becoming busy, which a program's kids do only with a slot limit.
  if (args !== undefined) {
    const placed = replaced(args, '--listen', (place) => [
      '--listen',
      place === usualPlace ? 'program' : place,
    ])
    const own = replaced(placed, '--handler', (path) => ['--app', program, '--app-args', path])
    return { ...launch, args: ['--slots', '1', ...own] }
  }
  const { handler, protocol = 'tcp', listen, ...others } = options as PreforkerOptions
  const own = {
    app: program,
    appArgs: [String(handler), protocol],
    listen: listen === usualPlace ? 'program' : listen,
  }
  return { ...launch, options: { slots: 1, ...others, ...own } as PreforkerOptions }
}

/** The listen address of a server unless its row sets one. */
export const usualPlace = '127.0.0.1:0'

/** Replaces a flag and its value in an argument list. */
function replaced(
  args: readonly string[],
  flag: string,
  by: (value: string) => readonly string[],
): string[] {
  const at = args.indexOf(flag)
  return at < 0
    ? [...args]
    : [...args.slice(0, at), ...by(args[at + 1] ?? ''), ...args.slice(at + 2)]
}
