/** A reporter for logs and pipes: one line per test process, and the details of each failure. */

import { Writable } from 'node:stream'
import { stringify } from 'yaml'

const maxStderrLength = 10_000
const maxCommentsLength = 10_000

/** The failed assertions below a TAP parser, each with the titles of the tests around it. */
function collectFailures(parser, titles, failures) {
  let hasFailedSubtest = false
  /** After an error, the harness puts the server's log and status into comments. */
  let comments = ''
  parser.on('comment', (line) => {
    if (!line.startsWith('# Subtest')) comments = `${comments}${line}`.slice(-maxCommentsLength)
  })
  parser.on('child', (child) => {
    const before = failures.length
    collectFailures(child, [...titles, () => child.name], failures)
    child.on('complete', () => {
      hasFailedSubtest = failures.length > before
    })
  })
  parser.on('assert', ({ ok, todo, skip, name, diag }) => {
    // The result line of a failed subtest repeats what its assertions have reported.
    if (!ok && !todo && !skip && !hasFailedSubtest) {
      failures.push({
        title: [...titles.map((title) => title()), name].join(' > '),
        diag,
        comments,
      })
      comments = ''
    }
    hasFailedSubtest = false
  })
}

function formatFailure({ title, diag, comments }) {
  const { source: _, ...details } = diag ?? {}
  const text = stringify(details, { lineWidth: 0 }) + comments
  return `  not ok ${title}\n${text.replace(/^(?=.)/gm, '    ')}`
}

/** Replaces the TAP output of the root test. Returns a function that reports one test process. */
export function reportPlainly(root) {
  root.pipe(new Writable({ write: (_chunk, _encoding, done) => done() }))
  process.on('exit', () => {
    const { total, pass, fail, skip } = root.assertTotals
    console.log(`# { total: ${total}, pass: ${pass}, fail: ${fail}, skip: ${skip} }`)
    console.log(`# ${root.passing() ? 'passed' : 'FAILED'} after ${Math.round(process.uptime())} s`)
    // tap sets the exit code only if it writes to stdout itself.
    if (!root.passing()) process.exitCode = 1
  })
  return async (name, done) => {
    const { subtest } = done
    const failures = []
    collectFailures(subtest.parser, [], failures)
    let stderr = ''
    const readStderr = (child) =>
      child.stderr.on('data', (text) => {
        stderr = `${stderr}${text}`.slice(-maxStderrLength)
      })
    if (subtest.proc) readStderr(subtest.proc)
    else subtest.on('process', readStderr)
    await done
    const isOk = subtest.passing()
    console.log(`${isOk ? 'ok' : 'not ok'} ${name} (${Math.round(subtest.time / 1_000)} s)`)
    for (const failure of failures) process.stdout.write(formatFailure(failure))
    if (!isOk) process.stdout.write(stderr)
    if (isOk || failures.length > 0) return
    const { exitCode, signal } = subtest.options
    console.log(`  the process ended with ${signal ?? `exit code ${exitCode}`}`)
  }
}
