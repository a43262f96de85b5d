/**
 * Records the tests that a run skips, so that CI can rerun them as root. Any skip reason counts, so
 * a test that needs root does not have to be listed or use special wording.
 */

import { appendFileSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * Collects the titles of top-level tests from a process's TAP parser: `skipped`, with the reasons,
 * if wholly or partly skipped, and `reported` if run or skipped. A test that TAP_GREP filtered out
 * is in neither, because it appears as a bare "ok".
 */
export function watchTests(parser) {
  const reported = new Set()
  /** @type {Map<string, Set<string>>} */
  const skipped = new Map()
  // The state of the current top-level test. Its result line, with the title, comes after its
  // subtests.
  let hasRun = false
  let currentReasons = new Set()
  const recordReason = ({ skip }) => {
    if (skip) currentReasons.add(skip === true ? 'no reason given' : skip)
  }
  const watchSubtest = (subtest) => {
    hasRun = true
    subtest.on('child', watchSubtest).on('assert', recordReason)
  }
  parser.on('child', watchSubtest).on('assert', ({ name, skip }) => {
    recordReason({ skip })
    if (currentReasons.size > 0) skipped.set(name, currentReasons)
    if (skip || hasRun) reported.add(name)
    hasRun = false
    currentReasons = new Set()
  })
  return { reported, skipped }
}

/** Appends one line to the log if the process skipped any tests. */
export function logSkipped(path, files, skipped) {
  mkdirSync(dirname(path), { recursive: true })
  const titles = [...skipped.keys()]
  if (titles.length > 0) appendFileSync(path, `${JSON.stringify({ files, titles })}\n`)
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
