/**
 * The CLI with `--watch`: which files trigger a reload, and that programs cannot see how their
 * loads are tracked.
 */

import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, startServer } from '../../support/harness/run.js'

type Files = Readonly<Record<string, string>>

/** Starts a server with `--watch` in a folder with these files. */
async function start(t: Test, files: Files, args: readonly string[]) {
  const cwd = shortTempDirectory(t)
  const writeFiles = (added: Files) => {
    for (const [name, text] of Object.entries(added)) {
      mkdirSync(dirname(join(cwd, name)), { recursive: true })
      writeFileSync(join(cwd, name), text)
    }
  }
  writeFiles(files)
  const run = await startServer(t, ['--watch', ...args], { cwd })
  // A response proves that the server is up, and therefore watching.
  await run.exchange()
  let [reloads, failures] = [0, 0]
  return {
    cwd,
    run,
    write: writeFiles,
    /** The changed files, according to the log. */
    changed: () => run.lines(/ has changed$/).map((line) => line.slice(cwd.length + 1, -12)),
    /** Waits for the next reload and returns the server's response after it. */
    reloaded: async () => {
      await run.logged(/^reloaded: /, ++reloads)
      return run.exchange()
    },
    failed: () => run.logged(/^(reload failed|no reload): /, ++failures),
  }
}

/** An expression that probes whether a program can see Node's file reporting mechanism. */
const probeExpression = `(() => {
  const { execFileSync } = require('node:child_process')
  const name = 'WATCH_REPORT_DEPENDENCIES'
  const inherited = execFileSync(process.execPath, ['-p', \`process.env.\${name}\`], { encoding: 'utf8' })
  return [process.env[name], { ...process.env }[name], inherited.trim(), typeof process.send].join()
})()`

const handlerSource = (word: string) => `export default (socket) => socket.end(${word})\n`
const exportsWord = (word: string) => `exports.word = '${word}'`

test('--watch: reloads for files that kids loaded, for named paths, and for the configuration', async (t) => {
  const server = await start(
    t,
    {
      'h.mjs': `import { appendFileSync } from 'node:fs'
        import { createRequire } from 'node:module'
        import { word } from './lib/word.mjs'
        const require = createRequire(import.meta.url)
        const { mark } = require('./mark.cjs')
        export default (socket) => {
          for (const name of ['data.json', 'lib/data.db']) appendFileSync(name, 'x')
          socket.end(word + mark + ${probeExpression})
        }`,
      'lib/word.mjs': "export const word = 'one'",
      'mark.cjs': "exports.mark = '!'",
      'views/a.html': '',
      'texts.json': '',
      'c.json': '{ "handler": "h.mjs" }',
    },
    ['--watch=views', '--watch=texts.json', '--config', 'c.json'],
  )
  const nothingVisible = ',,undefined,undefined'
  t.equal(await server.run.exchange(), `one!${nothingVisible}`)
  server.write({ 'lib/word.mjs': "export const word = 'two'" })
  t.equal(await server.reloaded(), `two!${nothingVisible}`)
  server.write({ 'new.cjs': "exports.mark = '?'" })
  renameSync(join(server.cwd, 'new.cjs'), join(server.cwd, 'mark.cjs'))
  t.equal(await server.reloaded(), `two?${nothingVisible}`)
  server.write({ 'other.json': 'new', 'views/deep/b.html': 'new' })
  await server.reloaded()
  server.write({ 'other.json': 'newer', 'texts.json': 'new' })
  await server.reloaded()

  t.comment('fixing a missing or broken new file triggers a reload')
  server.write({ 'h.mjs': `import { word } from './lib/new/word.mjs'\n${handlerSource('word')}` })
  await server.failed()
  server.write({ 'lib/new/word.mjs': 'export const word = (' })
  await server.failed()
  t.equal(await server.run.exchange(), `two?${nothingVisible}`)
  server.write({ 'lib/new/word.mjs': "export const word = 'three'" })
  t.equal(await server.reloaded(), 'three')

  t.comment('a file that changes while kids load it causes one more reload')
  server.write({
    'word.mjs': "export const word = 'early'",
    'h.mjs': `import { writeFileSync } from 'node:fs'
      import { word } from './word.mjs'
      if (word === 'early') writeFileSync('word.mjs', "export const word = 'late'")
      ${handlerSource('word')}`,
  })
  await server.reloaded()
  t.equal(await server.reloaded(), 'late')

  t.comment('a linked package is watched')
  const [own, linked] = ['node_modules/own/index.js', 'packages/linked/index.js']
  server.write({ [linked]: exportsWord('b'), [own]: exportsWord('a') })
  symlinkSync('../packages/linked', join(server.cwd, 'node_modules/linked'))
  server.write({
    'other.cjs': `const text = require('own').word + require('linked').word
      module.exports = (socket) => socket.end(text)`,
    'c.json': '{',
  })
  await server.failed()
  server.write({ 'c.json': '{ "handler": "other.cjs" }' })
  t.equal(await server.reloaded(), 'ab')
  server.write({ [own]: exportsWord('A'), [linked]: exportsWord('B') })
  t.equal(await server.reloaded(), 'AB')
  t.strictSame(server.changed(), [
    'lib/word.mjs',
    'mark.cjs',
    'views/deep',
    'texts.json',
    'h.mjs',
    'lib/new',
    'lib/new/word.mjs',
    'h.mjs',
    'word.mjs',
    'c.json',
    'c.json',
    linked,
  ])
  await server.run.stop(t)
})

test('--watch: an app that listens by itself keeps its own process.send', async (t) => {
  const program = `const { word } = require('./word.cjs')
    require('node:net').createServer((socket) => socket.end(word + ${probeExpression})).listen(0)`
  const files = { 's.cjs': program, 'word.cjs': exportsWord('one') }
  const server = await start(t, files, ['s.cjs'])
  t.equal(await server.run.exchange(), 'one,,undefined,function')
  server.write({ 'word.cjs': exportsWord('two') })
  t.equal(await server.reloaded(), 'two,,undefined,function')
  await server.run.stop(t)
})

test('--watch: waits for the fix if the first start fails, as node --watch does', async (t) => {
  const cwd = shortTempDirectory(t)
  const write = (name: string, text: string) => writeFileSync(join(cwd, name), text)
  write(
    'app.cjs',
    "require('node:net').createServer(require('./reply.cjs')).listen(0, '127.0.0.1')",
  )
  write('reply.cjs', 'const a = {{')
  const run = new CliRun(t, ['--watch', '--kids', '1', 'app.cjs'], { cwd })
  await run.logged(/^no kid can start: .*; waiting for a file to change$/)
  write('reply.cjs', "throw new Error('still broken')")
  await run.logged(/^reload failed: .*still broken/)
  write('reply.cjs', "module.exports = (socket) => socket.end('fixed')")
  await run.logged(/^ready: /)
  t.equal(await run.exchange(), 'fixed')
  await run.stop(t)
})

test('--watch: keeps following a directory that a build deletes or replaces', async (t) => {
  const build = (word: string, directory = 'dist') => ({
    [`${directory}/lib/word.cjs`]: exportsWord(word),
  })
  const handler = `import { word } from './dist/lib/word.cjs'\n${handlerSource('word')}`
  const { cwd, run, write } = await start(t, { 'h.mjs': handler, ...build('a') }, [
    '--handler',
    'h.mjs',
  ])
  const waitForWord = (word: string) =>
    waitUntil(async () => (await run.exchange()) === word, `the version ${word}`)
  for (const word of ['b', 'c']) {
    rmSync(join(cwd, 'dist'), { recursive: true })
    write(build(word))
    await waitForWord(word)
  }
  write(build('d', 'next'))
  renameSync(join(cwd, 'dist'), join(cwd, 'old'))
  renameSync(join(cwd, 'next'), join(cwd, 'dist'))
  await waitForWord('d')
  write(build('e'))
  await t.resolves(waitForWord('e'))
})

test('--watch: reloads for a .env file that the app reads itself', async (t) => {
  const handler = `import { readFileSync } from 'node:fs'
    const text = readFileSync('.env', 'utf8')
    ${handlerSource('text')}`
  const server = await start(t, { 'src/h.mjs': handler, '.env': 'A=1' }, ['--handler', 'src/h.mjs'])
  server.write({ '.env.example': 'A=', '.env': 'A=2' })
  t.equal(await server.reloaded(), 'A=2')
  t.same(server.changed(), ['.env'])
})
