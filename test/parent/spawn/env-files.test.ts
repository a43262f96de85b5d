/** Tests which env files are read, and which variables come out of them. */

import { writeFileSync } from 'node:fs'
import util from 'node:util'
import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { readEnvFiles } from '../../../src/parent/kids/spawn/env-files.js'
import { pinRelease } from '../../../src/parent/kids/spawn/release.js'
import { shortTempDirectory } from '../../harness/addresses.js'
import { replaceProperties } from '../../harness/replace.js'

test('env files: a later file wins, and only an optional file may be missing', async (t) => {
  const dir = shortTempDirectory(t)
  writeFileSync(`${dir}/a`, 'A=1\nB=1\nPREFORKD_KID=9\n')
  writeFileSync(`${dir}/b`, 'B=2\n')
  const read = (isRequired: boolean, ...names: string[]) =>
    readEnvFiles(
      names.map((name) => ({ name, isRequired })),
      dir,
      'envFile',
    )
  t.strictSame(read(false, 'a', 'missing', 'b'), {
    paths: [`${dir}/a`, `${dir}/b`],
    variables: { A: '1', B: '2', PREFORKD_KID: '9' },
  })
  t.throws(() => read(true, 'missing'), { name: 'UsageError', message: /^envFile missing / })
  t.throws(() => read(false, '.'), { name: 'UsageError', message: /^envFile \. / })
  const variablesOf = (options: object) =>
    pinRelease(parseOptions({ kid: 'kid', ...options })).fileVariables
  t.strictSame(
    variablesOf({ envFile: `${dir}/a`, envFileIfExists: `${dir}/missing` }),
    { A: '1', B: '1' },
    "a release omits preforkd's own variables",
  )
  t.throws(() => variablesOf({ envFile: `${dir}/missing` }), { name: 'UsageError' })
})

test('env files: blank lines and comments that Node.js 20 takes for names are removed', async (t) => {
  const parsed = { '  \n export A': '1', ' # B': '2', ' \n': '3', C: 'caf\ufffd' }
  const warnings: string[] = []
  replaceProperties(t, util, { parseEnv: () => parsed })
  replaceProperties(t, process, { emitWarning: (text: string) => warnings.push(text) })
  const { variables } = readEnvFiles([{ name: 'null', isRequired: true }], '/dev', 'envFile')
  t.strictSame(variables, { A: '1', C: 'caf\ufffd' })
  t.strictSame(warnings, ['envFile null has invalid characters in "C": save the file as UTF-8'])
})

test('env files: a Node.js without util.parseEnv is refused only if there is a file', async (t) => {
  replaceProperties(t, util, { parseEnv: undefined })
  t.strictSame(readEnvFiles([], '/', 'envFile'), { paths: [], variables: {} })
  t.throws(
    () => readEnvFiles([{ name: 'null', isRequired: true }], '/dev', 'envFile'),
    /envFile needs Node.js 20.12 or later/,
  )
})
