/**
 * Static checks of cross-compiled binaries: architecture, libraries and symbols. Used by
 * `prebuilds.mjs`.
 */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

const isAddon = (path) => path.endsWith('.node')

/** The entry point that Node.js looks up in an addon, and the symbols that Node.js provides. */
const entrySymbol = 'napi_register_module_v1'
const nodeSymbolPattern = /^(napi|uv|node_api)_/

/**
 * Lists the problems of a Linux binary. `inMusl` tests whether musl has a symbol. `readelf` comes
 * with every C toolchain there.
 */
export function checkElf(path, machine, inMusl) {
  const readelfFlags = ['--file-header', '--program-headers', '--dynamic', '--dyn-syms']
  const { stdout } = spawnSync('readelf', ['--wide', ...readelfFlags, path], { encoding: 'utf8' })
  const problems = []
  const cpu = { x64: 'X86-64', arm64: 'AArch64' }[machine.split('-')[1]]
  if (!stdout.match(/Machine: .*/)?.[0].endsWith(cpu)) problems.push(`is not for ${cpu}`)

  const libraries = [...stdout.matchAll(/\(NEEDED\).*\[(.+)\]/g)].map(([, name]) => name)
  if (!isAddon(path)) {
    if (libraries.length > 0 || / INTERP /.test(stdout)) problems.push('is not static')
    return problems
  }
  // musl's loader resolves these two library names to itself.
  const unexpected = libraries.filter((name) => !/^lib(c\.so\.6|pthread\.so\.0)$/.test(name))
  if (unexpected.length > 0) problems.push(`needs ${unexpected}`)

  const symbols = [...stdout.matchAll(/ (GLOBAL|WEAK) +DEFAULT +(\w+) (\w+)(?:@GLIBC_([\d.]+))?/g)]
  if (!symbols.some(([, , at, name]) => at !== 'UND' && name === entrySymbol))
    problems.push('is not an addon')
  for (const [, binding, at, name, version] of symbols) {
    if (at !== 'UND' || binding === 'WEAK' || nodeSymbolPattern.test(name)) continue
    if (!inMusl(name)) problems.push(`needs ${name}, which musl lacks`)
    if (version === undefined) problems.push(`needs ${name}, which glibc 2.17 lacks`)
    else if (Number(version.split('.')[1]) > 17) problems.push(`needs glibc ${version} for ${name}`)
  }
  return problems
}

/** Lists the problems of a macOS binary. The constants are from <mach-o/loader.h>. */
export function checkMachO(path, machine) {
  const bytes = readFileSync(path)
  const problems = []
  const cpu = { x64: 0x01000007, arm64: 0x0100000c }[machine.split('-')[1]]
  if (bytes.readUInt32LE(0) !== 0xfeedfacf || bytes.readUInt32LE(4) !== cpu) {
    problems.push(`is not for ${machine}`)
  }
  const libraries = []
  let signed = false
  let at = 32
  for (let count = bytes.readUInt32LE(16); count > 0; count--) {
    const command = bytes.readUInt32LE(at)
    const end = at + bytes.readUInt32LE(at + 4)
    if (command === 0x0c) {
      const name = bytes.toString('latin1', at + bytes.readUInt32LE(at + 8), end)
      libraries.push(name.replace(/\0.*/s, ''))
    }
    if (command === 0x1d) signed = true
    at = end
  }
  const unexpected = libraries.filter((name) => name !== '/usr/lib/libSystem.B.dylib')
  if (unexpected.length > 0) problems.push(`needs ${unexpected}`)
  // Apple silicon refuses unsigned code; the linker's ad hoc signature is enough.
  if (!signed && machine.endsWith('arm64')) problems.push('is not signed')
  if (isAddon(path) && !bytes.includes(`_${entrySymbol}\0`)) problems.push('is not an addon')
  return problems
}
