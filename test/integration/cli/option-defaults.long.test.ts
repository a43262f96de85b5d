/** Writing down an option's documented default changes nothing. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { test } from 'tap'
import { readConfiguration } from '../../../src/cli/configuration.js'
import { parseFlags } from '../../../src/cli/flags.js'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import type { ServerFlags } from '../../../src/cli/server-flags.js'
import { describeDefault, isAuto } from '../../../src/options/auto.js'
import { flagName } from '../../../src/options/option-text.js'
import { applyOptionChanges, parseOptionChanges, parseOptions } from '../../../src/options/parse.js'
import { isOption, type Options, textOptionNames } from '../../../src/options/registry.js'
import { buildCoreSettings } from '../../../src/parent/loop/settings.js'
import { currentCheckout } from '../release/releases.js'

async function readOptions(line: string, cwd: string, env = {}): Promise<Options> {
  const flags = parseFlags(normalizeArgs(line.split(' '), cwd)) as ServerFlags
  return (await readConfiguration(flags, env, cwd)).options
}

const servers = [
  '--handler=h.js',
  '--handler=h.js --protocol=http',
  '--app=a.js --watch=on --single=off',
  '--app=a.js --listen=off',
  '--app=a.js --kids=1 --reload-step=0',
]

test('every option: its documented default gives the same settings as no value', async (t) => {
  const cwd = t.testdir()
  const settingsOf = (parsed: Options) => {
    const given = parsed.given.filter((name) => /^auto:/.test(describeDefault(name)))
    // `lateAfter` differs only by the tests' time scale.
    const options = { ...parsed, given, policies: { ...parsed.policies, scalesLateAfter: true } }
    return [options, buildCoreSettings(options, [])]
  }
  for (const server of servers) {
    const expected = settingsOf(await readOptions(server, cwd))
    const differences = []
    for (const name of textOptionNames) {
      const value = describeDefault(name).replace(/^auto: .*/, 'auto')
      // The default of a name, a path or a list is described in words.
      if (/^(|none|nothing)$| /.test(value) || server.includes(`${flagName(name)}=`)) continue
      const options = await readOptions(`${flagName(name)}=${value} ${server}`, cwd)
      if (!isDeepStrictEqual(settingsOf(options), expected)) differences.push(name)
    }
    t.strictSame(differences, [], server)
  }
})

test('every option: if the source asks whether it is set, its default is auto', async (t) => {
  const source = join(currentCheckout, 'src')
  const code = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => readFileSync(join(source, name), 'utf8'))
    .join('\n')
  const checks = code.matchAll(
    /(?:(?:given\.includes|isSet)\(|(?:hasOwn|explicitTimeoutMs)\(\w+, )'(\w+)'/g,
  )
  const names = [...new Set([...checks].map(([, name = '']) => name))].filter(isOption)
  t.ok(names.length > 15)
  t.strictSame(
    names.filter((name) => !describeDefault(name).startsWith('auto')).sort(),
    // It differs only by the tests' time scale.
    ['lateAfter'],
  )
})

test('auto: is a value of names, paths and other text', async (t) => {
  const names = ['name', 'user', 'group', 'appArgs', 'kid', 'overloadReply'] as const
  const paths = ['app', 'chdir', 'control', 'logFile', 'accessLog', 'tlsKey', 'watch'] as const
  for (const name of [...names, ...paths]) t.notOk(isAuto(name, 'auto'), name)
})

test('auto: overrides later sources and the value before a reload', async (t) => {
  const cwd = t.testdir()
  const file = { handler: 'h.js', minSpare: 2, pick: 'fair', slots: ' Auto', maxKids: 'auto' }
  writeFileSync(join(cwd, 'preforkd.config.json'), JSON.stringify(file))
  const options = await readOptions('--min-spare auto --max-kids 9 --skip-gone auto', cwd, {
    PREFORKD_PICK: 'AUTO\r',
  })
  t.strictSame([options.given, options.maxKids], [['handler', 'maxKids', 'control'], 9])
  const fixed = parseOptions({ handler: 'h.js', kids: 3, minSpare: 'auto' }, 2)
  t.strictSame(
    applyOptionChanges(fixed, parseOptionChanges({ kids: 'auto' }), 2),
    parseOptions({ handler: 'h.js' }, 2),
  )
})
