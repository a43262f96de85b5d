/**
 * The columns of the fault matrix: the server variants that each row runs against, such as TLS or a
 * concurrent reload.
 */

import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { makeCertificate } from '../../support/harness/certificates.js'
import type { Requirement } from './requirements.js'
import type { LaunchOptions } from './server.js'
import type { TestBed } from './test-bed.js'

export const columns = ['plain', 'TLS', 'program', 'reload', 'upgrade'] as const

export type Column = (typeof columns)[number]

/** The system requirements of each column. */
export const columnRequirements: Partial<Record<Column, readonly Requirement[]>> = {
  TLS: ['openssl'],
}

const program = fileURLToPath(new URL('./app.js', import.meta.url))

/** Adapts a server launch to a column. */
export function adaptToColumn(
  launch: LaunchOptions,
  column: Column,
  testBed: TestBed,
): LaunchOptions {
  switch (column) {
    case 'plain':
      return launch
    case 'TLS':
      return { ...withTls(launch, testBed.directory), secure: true }
    case 'program':
      return withProgram(launch)
    case 'reload':
      return { ...launch, concurrentChange: column }
    case 'upgrade':
      return {
        ...launch,
        concurrentChange: column,
        gateFile: testBed.path(`gate-${testBed.servers.length}`),
      }
  }
}

function withTls(launch: LaunchOptions, directory: string): LaunchOptions {
  const { cert, key } = makeCertificate(directory)
  const withTlsParameter = (address: unknown) =>
    `${address}${String(address).includes('?') ? '&' : '?'}tls`
  const { args, options } = launch
  if (args !== undefined) {
    const listen = replaceFlag(args, '--listen', (address) => [
      '--listen',
      withTlsParameter(address),
    ])
    return { ...launch, args: [...listen, '--tls-cert', cert, '--tls-key', key] }
  }
  const listen = [options?.listen ?? defaultAddress].flat().map(withTlsParameter)
  return { ...launch, options: { ...options, listen, tlsCert: cert, tlsKey: key } }
}

/**
 * Wraps the handler in a program that calls listen(). It chooses its own address unless the row
 * sets one.
 */
function withProgram(launch: LaunchOptions): LaunchOptions {
  const { args, options } = launch
  // Rows rely on kids becoming busy, which a program's kids do only with a slot limit.
  if (args !== undefined) {
    const withListen = replaceFlag(args, '--listen', (address) => [
      '--listen',
      address === defaultAddress ? 'program' : address,
    ])
    const programSettings = replaceFlag(withListen, '--handler', (path) => [
      '--app',
      program,
      '--app-args',
      path,
    ])
    return { ...launch, args: ['--slots', '1', ...programSettings] }
  }
  const { handler, protocol = 'tcp', listen, ...others } = options as PreforkerOptions
  const programSettings = {
    app: program,
    appArgs: [String(handler), protocol],
    listen: listen === defaultAddress ? 'program' : listen,
  }
  return { ...launch, options: { slots: 1, ...others, ...programSettings } as PreforkerOptions }
}

/** The listen address of a server unless its row sets one. */
export const defaultAddress = '127.0.0.1:0'

/** Replaces a flag and its value in an argument list. */
function replaceFlag(
  args: readonly string[],
  flag: string,
  replacement: (value: string) => readonly string[],
): string[] {
  const flagIndex = args.indexOf(flag)
  return flagIndex < 0
    ? [...args]
    : [
        ...args.slice(0, flagIndex),
        ...replacement(args[flagIndex + 1] ?? ''),
        ...args.slice(flagIndex + 2),
      ]
}
