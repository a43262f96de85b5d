/**
 * Configuration as editors, Windows and platforms really write it either works like a clean one, or
 * gets an error that names the cause.
 */

import { join } from 'node:path'
import { test } from 'tap'
import { readConfiguration } from '../../../src/cli/configuration.js'
import { parseFlags } from '../../../src/cli/flags.js'
import { applyPortVariable } from '../../../src/cli/run-server.js'
import type { ServerFlags } from '../../../src/cli/server-flags.js'
import { checkAppEntryFile } from '../../../src/features/serving/apps/entry-file.js'
import { CliRun, fixture } from '../../support/harness/run.js'

const serverFlags = (argv: readonly string[]) => parseFlags(argv) as ServerFlags

async function readOptions(cwd: string, env: NodeJS.ProcessEnv = {}, argv: readonly string[] = []) {
  const { options } = await readConfiguration(serverFlags(argv), env, cwd)
  return { options }
}

const cleanJson = '{\n  "handler": "./h.js",\n  "kids": 3,\n  "overload": "abrupt"\n}\n'

test('JSON configuration: BOM, CRLF, UTF-16, comments and loose values are accepted', async (t) => {
  const variants: Record<string, Buffer> = {
    'with a byte order mark and CRLF': Buffer.from(`\ufeff${cleanJson.replaceAll('\n', '\r\n')}`),
    'in UTF-16': Buffer.from(`\ufeff${cleanJson}`, 'utf16le'),
    'in big-endian UTF-16': Buffer.from(`\ufeff${cleanJson}`, 'utf16le').swap16(),
    'with comments and a trailing comma': Buffer.from(
      `// ours\n${cleanJson.replace('"\n}', '", }')}`,
    ),
    'with a number as text and a word in capitals': Buffer.from(
      cleanJson.replace('3', '"3"').replace('abrupt', 'ABRUPT'),
    ),
    'with whitespace in values and null for an unset option': Buffer.from(
      cleanJson.replace('abrupt"', 'abrupt ", "logFile": null'),
    ),
  }
  for (const [variant, bytes] of Object.entries(variants)) {
    const { options } = await readOptions(t.testdir({ 'preforkd.config.json': bytes }))
    t.match(options, { startKids: 3, fixed: true, overload: 'abrupt' }, variant)
  }
})

test('JSON configuration: a syntax error names its line', async (t) => {
  const cwd = t.testdir({ 'preforkd.config.json': '{\n  "kids": 3\n  "slots": 2\n}' })
  await t.rejects(readOptions(cwd), /failed to load: SyntaxError: Comma expected on line 3$/)
})

test('configuration file: a value in Latin-1 gets a warning, and a comment does not', async (t) => {
  const options = '{ "name": "a", "handler": "h.js", "env": { "CITY": "Z\u00fcrich" } }'
  const warnings = t.capture(process, 'emitWarning')
  for (const [name, text, count] of [
    ['preforkd.config.json', options, 1],
    ['preforkd.config.mjs', `export default [${options}]`, 1],
    ['preforkd.config.json', `// Z\u00fcrich\n${cleanJson}`, 0],
  ] as const) {
    const flags = text.endsWith(']') ? ['--only', 'a'] : []
    await readOptions(t.testdir({ [name]: Buffer.from(text, 'latin1') }), {}, flags)
    const messages = warnings.args().flat()
    t.equal(messages.length, count, name)
    if (count > 0) t.match(messages[0], `${name} has invalid characters: save it as UTF-8`)
  }
})

test('JSON configuration: UTF-16 without a byte order mark gets an error that names the file', async (t) => {
  for (const bytes of [
    Buffer.from(cleanJson, 'utf16le'),
    Buffer.from(cleanJson, 'utf16le').swap16(),
  ]) {
    await t.rejects(
      readOptions(t.testdir({ 'preforkd.config.json': bytes })),
      /preforkd\.config\.json has a NUL character: save it as UTF-8$/,
    )
  }
})

test('configuration file: an unknown extension gets the list of known ones', async (t) => {
  await t.rejects(
    readOptions(t.testdir({ 'app.yaml': 'kids: 3' }), {}, ['--config', 'app.yaml']),
    /app\.yaml has an unknown extension: use \.mjs, /,
  )
})

test('configuration file: preforkd.config.cjs is used only if preforkd.config.json does not exist', async (t) => {
  const commonJs = `module.exports = { handler: './h.js', kids: 2 }`
  t.match(await readOptions(t.testdir({ 'preforkd.config.cjs': commonJs })), {
    options: { maxKids: 2 },
  })
  const bothConfigFiles = { 'preforkd.config.json': cleanJson, 'preforkd.config.cjs': commonJs }
  t.match(await readOptions(t.testdir(bothConfigFiles)), { options: { maxKids: 3 } })
})

test('configuration: whitespace around a value is ignored', async (t) => {
  const cwd = t.testdir({})
  const env = { PREFORKD_HANDLER: './h.js\r', PREFORKD_LOG_FILE: ' ./l\r', PREFORKD_KIDS: '2 ' }
  const { options } = await readOptions(cwd, env, ['--stop-timeout', '5s\r'])
  t.match(options, { logFile: join(cwd, 'l'), maxKids: 2, stopTimeout: 5_000 })
})

test('PORT: sets the listen address if it is a valid port and no option sets one', async (t) => {
  const configuration = await readConfiguration(
    serverFlags([]),
    { PREFORKD_HANDLER: './h.js' },
    '/',
  )
  const withPort = (PORT: string, inherited: readonly string[] = []) =>
    applyPortVariable(configuration, { PORT }, inherited)
  const { options, startupMessage, origins } = withPort('8080')
  t.match(options.listen, [{ kind: 'tcp', host: '::', port: 8080 }])
  t.match(startupMessage, {
    event: 'listener.port_variable_used',
    message: /^listens at :8080, because PORT/,
  })
  t.equal(origins.get('listen'), 'environment')
  t.match(withPort('8080', ['web=127.0.0.1:9000']).options.listen, [{ name: 'web', port: 9000 }])
  for (const invalidPort of ['/dev/ttyUSB0', '$PORT', '65536', '-1']) {
    t.equal(withPort(invalidPort).options, configuration.options)
    t.match(withPort(invalidPort).startupMessage, {
      event: 'listener.port_variable_ignored',
      message: `because "${invalidPort}" is no port`,
    })
  }
  t.equal(withPort(' '), configuration)
})

test('PORT: is ignored with --listen, and for one of several servers', async (t) => {
  const files = { 'two.config.json': '[{"name": "a", "handler": "h"}, {"name": "b", "kid": "k"}]' }
  const config = ['--config', join(t.testdir(files), 'two.config.json')]
  for (const [args, listens] of [
    [['--handler', fixture('handlers/blocks.js')], /^listen .*":8080"/m],
    [['--handler', fixture('handlers/blocks.js'), '--listen', '9000'], /^listen .*"9000"/m],
    [[...config, '--only', 'a'], /^listen .*"8000"/m],
  ] as const) {
    const run = new CliRun(t, ['--print-config', ...args], { env: { PORT: '8080' } })
    t.equal(await run.end(t), 0)
    t.match(run.stdout, listens)
  }
})

test('--listen: an unexpanded $VARIABLE gets a specific error', async (t) => {
  const literalFlags = ['--listen', '0.0.0.0:$PORT']
  await t.rejects(
    readOptions(t.testdir({}), { PREFORKD_HANDLER: './h.js' }, literalFlags),
    /the variable was not expanded$/,
  )
})

test('app: a script for another interpreter is rejected', async (t) => {
  const cwd = t.testdir({
    shell: '#!/bin/sh\nexec node x.js\n',
    python: '#!/usr/bin/env python3\n',
    node: '#!/usr/bin/env node\n',
    'plain.js': 'listen()',
  })
  t.match(checkAppEntryFile(join(cwd, 'shell'), []), /is a sh script, not a Node\.js script/)
  t.match(checkAppEntryFile(join(cwd, 'python'), []), /is a python3/)
  for (const name of ['node', 'plain.js'])
    t.equal(checkAppEntryFile(join(cwd, name), []), undefined)
})
