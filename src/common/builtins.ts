/** Loads the built-in modules of Node.js that a process may never need. */

import { createRequire } from 'node:module'

interface BuiltinModules {
  child_process: typeof import('node:child_process')
  cluster: typeof import('node:cluster')
  crypto: typeof import('node:crypto')
  dgram: typeof import('node:dgram')
  dns: typeof import('node:dns')
  fs: typeof import('node:fs')
  http: typeof import('node:http')
  http2: typeof import('node:http2')
  inspector: typeof import('node:inspector')
  module: object
  net: typeof import('node:net')
  os: typeof import('node:os')
  readline: typeof import('node:readline')
  stream: typeof import('node:stream')
  timers: typeof import('node:timers')
  tls: typeof import('node:tls')
  util: typeof import('node:util')
  v8: typeof import('node:v8')
  vm: typeof import('node:vm')
  zlib: typeof import('node:zlib')
}

const requireBuiltin = createRequire('/')

/**
 * Call it where the module is used. With an `import`, every kid would pay for the module at its
 * start: node:crypto alone costs 1 MB. It reads no file, so it also works after a deploy has
 * removed the installation.
 */
export function loadBuiltinModule<Name extends keyof BuiltinModules>(
  name: Name,
): BuiltinModules[Name] {
  return requireBuiltin(`node:${name}`)
}
