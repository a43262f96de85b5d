/**
 * The CLI with `--watch`: which files trigger a reload, and that programs cannot see how their
 * loads are tracked.
 */

import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Test, test } from 'tap'
import { shortDirectory } from '../harness/places.js'
import { serve } from '../harness/run.js'

type Files = Readonly<Record<string, string>>

/** Starts a server with `--watch` in a folder with these files. */
async function start(t: Test, files: Files, args: readonly string[]) {
  const cwd = shortDirectory(t)
  const write = (added: Files) => {
    for (const [name, text] of Object.entries(added)) {
      mkdirSync(dirname(join(cwd, name)), { recursive: true })
      writeFileSync(join(cwd, name), text)
    }
  }
  write(files)
  const run = await serve(t, ['--watch', ...args], { cwd })
  // A response proves that the server is up, and therefore watching.
  await run.ask()
  let [reloads, failures] = [0, 0]
  return {
    cwd,
    run,
    write,
    /** The changed files, according to the log. */
    changed: () => run.lines(/ has changed$/).map((line) => line.slice(cwd.length + 1, -12)),
    /** Waits for the next reload and returns the server's response after it. */
    reloaded: async () => {
      await run.logged(/^reloaded: /, ++reloads)
      return run.ask()
    },
    failed: () => run.logged(/^(reload failed|no reload): /, ++failures),
  }
}

/** An expression that probes whether a program can see Node's file reporting mechanism. */
const finds = `(() => {
  const { execFileSync } = require('node:child_process')
  const name = 'WATCH_REPORT_DEPENDENCIES'
  const inherited = execFileSync(process.execPath, ['-p', \`process.env.\${name}\`], { encoding: 'utf8' })
  return [process.env[name], { ...process.env }[name], inherited.trim(), typeof process.send].join()
})()`

const answers = (word: string) => `export default (socket) => socket.end(${word})\n`
const exportsWord = (word: string) => `exports.word = '${word}'`

test('--watch: reloads for files that kids loaded, for named paths, and for the configuration', async (t) => {
  const it = await start(
    t,
    {
      'h.mjs': `import { appendFileSync } from 'node:fs'
        import { createRequire } from 'node:module'
        import { word } from './lib/word.mjs'
        const require = createRequire(import.meta.url)
        const { mark } = require('./mark.cjs')
        export default (socket) => {
          for (const name of ['data.json', 'lib/data.db']) appendFileSync(name, 'x')
          socket.end(word + mark + ${finds})
        }`,
      'lib/word.mjs': "export const word = 'one'",
      'mark.cjs': "exports.mark = '!'",
      'views/a.html': '',
      'texts.json': '',
      'c.json': '{ "handler": "h.mjs" }',
    },
    ['--watch=views', '--watch=texts.json', '--config', 'c.json'],
  )
  const unnoticed = ',,undefined,undefined'
  t.equal(await it.run.ask(), `one!${unnoticed}`)
  it.write({ 'lib/word.mjs': "export const word = 'two'" })
  t.equal(await it.reloaded(), `two!${unnoticed}`)
  it.write({ 'new.cjs': "exports.mark = '?'" })
  renameSync(join(it.cwd, 'new.cjs'), join(it.cwd, 'mark.cjs'))
  t.equal(await it.reloaded(), `two?${unnoticed}`)
  it.write({ 'other.json': 'new', 'views/deep/b.html': 'new' })
  await it.reloaded()
  it.write({ 'other.json': 'newer', 'texts.json': 'new' })
  await it.reloaded()

  t.comment('fixing a missing or broken new file triggers a reload')
  it.write({ 'h.mjs': `import { word } from './lib/new/word.mjs'\n${answers('word')}` })
  await it.failed()
  it.write({ 'lib/new/word.mjs': 'export const word = (' })
  await it.failed()
  t.equal(await it.run.ask(), `two?${unnoticed}`)
  it.write({ 'lib/new/word.mjs': "export const word = 'three'" })
  t.equal(await it.reloaded(), 'three')

  t.comment('a file that changes while kids load it causes one more reload')
  it.write({
    'word.mjs': "export const word = 'early'",
    'h.mjs': `import { writeFileSync } from 'node:fs'
      import { word } from './word.mjs'
      if (word === 'early') writeFileSync('word.mjs', "export const word = 'late'")
      ${answers('word')}`,
  })
  await it.reloaded()
  t.equal(await it.reloaded(), 'late')

  t.comment('a linked package is watched')
  const [own, linked] = ['node_modules/own/index.js', 'packages/linked/index.js']
  it.write({ [linked]: exportsWord('b'), [own]: exportsWord('a') })
  symlinkSync('../packages/linked', join(it.cwd, 'node_modules/linked'))
  it.write({
    'other.cjs': `const text = require('own').word + require('linked').word
      module.exports = (socket) => socket.end(text)`,
    'c.json': '{',
  })
  await it.failed()
  it.write({ 'c.json': '{ "handler": "other.cjs" }' })
  t.equal(await it.reloaded(), 'ab')
  it.write({ [own]: exportsWord('A'), [linked]: exportsWord('B') })
  t.equal(await it.reloaded(), 'AB')
  t.strictSame(it.changed(), [
    ...['lib/word.mjs', 'mark.cjs', 'views/deep', 'texts.json', 'h.mjs', 'lib/new'],
    ...['lib/new/word.mjs', 'h.mjs', 'word.mjs', 'c.json', 'c.json', linked],
  ])
  await it.run.stop(t)
})

test('--watch: a program that listens by itself keeps its own process.send', async (t) => {
  const program = `const { word } = require('./word.cjs')
    require('node:net').createServer((socket) => socket.end(word + ${finds})).listen(0)`
  const files = { 's.cjs': program, 'word.cjs': exportsWord('one') }
  const it = await start(t, files, ['s.cjs'])
  t.equal(await it.run.ask(), 'one,,undefined,function')
  it.write({ 'word.cjs': exportsWord('two') })
  t.equal(await it.reloaded(), 'two,,undefined,function')
  await it.run.stop(t)
})
