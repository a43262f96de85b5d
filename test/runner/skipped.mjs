/**
 * Records the tests that a run skips, so that CI can rerun them as root. Any skip reason counts, so
 * a test that needs root does not have to be listed or use special wording.
 */

import { appendFileSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * Collects the titles of top-level tests from a process's TAP parser: `skipped` if wholly or partly
 * skipped, and `reported` if run or skipped. A test that TAP_GREP filtered out is in neither set,
 * because it appears as a bare "ok".
 */
export function watchTests(parser) {
  const reported = new Set()
  const skipped = new Set()
  // The state of the current top-level test. Its result line, with the title, comes after its
  // subtests.
  let hasRun = false
  let hasSkipped = false
  const watchSubtest = (subtest) => {
    hasRun = true
    subtest.on('child', watchSubtest).on('assert', ({ skip }) => {
      if (skip) hasSkipped = true
    })
  }
  parser.on('child', watchSubtest).on('assert', ({ name, skip }) => {
    if (skip || hasSkipped) skipped.add(name)
    if (skip || hasRun) reported.add(name)
    hasRun = false
    hasSkipped = false
  })
  return { reported, skipped }
}

/** Appends one line to the log if the process skipped any tests. */
export function logSkipped(path, files, titles) {
  mkdirSync(dirname(path), { recursive: true })
  if (titles.size > 0) appendFileSync(path, `${JSON.stringify({ files, titles: [...titles] })}\n`)
}

/** @returns {{ files: string[], titles: string[] }[]} */
export function readSkipLog(path) {
  const lines = readFileSync(path, 'utf8').split('\n').filter(Boolean)
  return lines.map((line) => JSON.parse(line))
}

/** The environment variables that make tap run only the top-level tests with these titles. */
export function titleFilterEnv(titles) {
  const escaped = titles.map((title) => title.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&'))
  return { TAP_GREP: `/^(${escaped.join('|')})$/`, TAP_FILTER_QUIETLY: '1' }
}
