/** An option means the same as a flag, in the environment and in the configuration file. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { readConfiguration } from '../../../src/cli/configuration.js'
import { parseFlags } from '../../../src/cli/flags.js'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import type { ServerFlags } from '../../../src/cli/server-flags.js'
import { variableName } from '../../../src/cli/variable-names.js'
import { servingOptionNames } from '../../../src/options/contradictions.js'
import { flagName, parseOptionText } from '../../../src/options/option-text.js'
import {
  getOptionDefinition,
  type OptionName,
  textOptionNames,
} from '../../../src/options/registry.js'
import { environmentNames } from '../../../src/protocol/limits.js'
import { usableCpus } from '../../../src/system/processes/cgroups.js'

/** Each option is tried with these, and with the keywords in its placeholder. */
const commonTexts = [
  ...[
    '0',
    '1',
    '3',
    '027',
    '9300',
    '10%',
    '5s',
    '1m30s',
    '300MB',
    'max',
    'MAX',
    'all',
    'on',
    'Off',
  ],
  ...['debug', 'a.js', '/healthz', '--no-warnings', '127.0.0.1', '127.0.0.1:9300', 'cookie:sid'],
  ...['@daily', 'UTC', 'auto'],
]

const flagsOf = (args: string[], cwd: string) => parseFlags(normalizeArgs(args, cwd)) as ServerFlags

/** The text that the flag hands to its option, or undefined if it refuses `text`. */
function acceptedByFlag(name: OptionName, text: string, cwd: string) {
  try {
    const [flag, word] = normalizeArgs([flagName(name), text], cwd)
    // A switch takes any other word only after =.
    const value = flag === flagName(name) ? (word as string) : text
    const typed = getOptionDefinition(name).kind.isList ? [value] : value
    parseOptionText(name, typed, name)
    return typed
  } catch {
    return undefined
  }
}

test('every option: the file and the environment accept what the flag accepts', async (t) => {
  const cwd = t.testdir()
  const noFlags = flagsOf([], cwd)
  /** The options, or the conflict between them. */
  const outcomeOf = (flags: Partial<ServerFlags>, env = {}) =>
    readConfiguration({ ...noFlags, ...flags }, env, cwd).then(
      ({ options }) => JSON.stringify(options),
      ({ message }) => message.replace(/ \(configuration file.*/, ''),
    )
  for (const name of textOptionNames) {
    const keywords = getOptionDefinition(name).kind.placeholder?.match(/[a-z][a-z-]+/g) ?? []
    const variable = variableName(name)
    const base = servingOptionNames.some((each) => each === name) ? {} : { handler: 'h.js' }
    const differences = []
    let acceptedCount = 0
    for (const text of new Set([...commonTexts, ...keywords])) {
      const typed = acceptedByFlag(name, text, cwd)
      if (typed === undefined) continue
      acceptedCount++
      writeFileSync(join(cwd, 'options.json'), JSON.stringify({ ...base, [name]: text }))
      const fromFlag = await outcomeOf({
        optionTexts: new Map(Object.entries({ ...base, [name]: typed })),
      })
      const others = [await outcomeOf({ config: 'options.json' })]
      if (variable !== undefined) {
        others.push(await outcomeOf({}, { PREFORKD_HANDLER: base.handler, [variable]: text }))
      }
      differences.push(...others.filter((each) => each !== fromFlag).map((each) => [text, each]))
    }
    t.ok(acceptedCount > 0, `${name}: commonTexts has a valid value`)
    t.strictSame(differences, [], name)
  }
})

test("kids option: 'max' means one kid per core, as a flag, a variable or in the file", async (t) => {
  const cwd = t.testdir({ 'max.json': '{ "kids": "max" }' })
  for (const [args, env] of [
    [['--kids=max'], {}],
    [['-i', 'max'], {}],
    [[], { PREFORKD_KIDS: 'max' }],
    [[], { WEB_CONCURRENCY: 'max' }],
    [['--config', 'max.json'], {}],
  ] as const) {
    const { options } = await readConfiguration(flagsOf([...args, 'app.js'], cwd), env, cwd)
    t.has(options, { fixed: true, maxKids: usableCpus() })
  }
})

test('--watch: turns on retryStart, except with retryStart off, autoRestart off or a schedule', async (t) => {
  for (const [args, expected] of [
    [[], 'on'],
    [['--retry-start=off'], 'off'],
    [['--kids=1', '--auto-restart=off'], 'off'],
    [['--listen=off', '--schedule=@daily'], 'off'],
  ] as const) {
    const flags = flagsOf(['--watch', ...args, 'app.js'], '/')
    t.equal((await readConfiguration(flags, {}, t.testdir())).options.retryStart, expected)
  }
})

test("the kid protocol's variables are never read as options", async (t) => {
  const names: string[] = Object.values(environmentNames)
  t.notOk(textOptionNames.some((name) => names.includes(variableName(name) ?? '')))
  const env = Object.fromEntries(names.map((name) => [name, '1']))
  const { origins } = await readConfiguration(flagsOf(['app.js'], '/'), env, t.testdir())
  t.notOk([...origins.values()].includes('environment'))
})
