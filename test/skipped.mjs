/**
 * Records the tests that a run skips, so that CI can run them as root. The reason does not matter,
 * so a test that needs root has to be in no list and to use no special words.
 */

import { appendFileSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * Collects titles of top-level tests from the TAP parser of a process: those that are `skipped`, as
 * a whole or in part, and those that are `reported`, as run or skipped. A test that TAP_GREP has
 * filtered out is in neither set, because it is a bare "ok".
 */
export function watchTests(parser) {
  const reported = new Set()
  const skipped = new Set()
  // Of the top-level test under way. Its result, which has the title, comes after its subtests.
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

/** Appends one line for a process that has skipped tests. */
export function logSkipped(path, files, titles) {
  mkdirSync(dirname(path), { recursive: true })
  if (titles.size > 0) appendFileSync(path, `${JSON.stringify({ files, titles: [...titles] })}\n`)
}

/** @returns {{ files: string[], titles: string[] }[]} */
export function readSkipLog(path) {
  const lines = readFileSync(path, 'utf8').split('\n').filter(Boolean)
  return lines.map((line) => JSON.parse(line))
}

/** The environment variables by which tap runs only the top-level tests with these titles. */
export function onlyTitles(titles) {
  const escaped = titles.map((title) => title.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&'))
  return { TAP_GREP: `/^(${escaped.join('|')})$/`, TAP_FILTER_QUIETLY: '1' }
}
