/** The checks of a release, and what their results mean. Pure; release.mjs runs them. */

/**
 * @typedef {{ name: string, suite: string[], env?: Record<string, string> }} Check
 * @typedef {{ verdict: 'passed' | 'failed' | 'not run', seconds?: number, note?: string }} Result
 */

/**
 * Each Node.js version is a check of its own, so that an interrupted run loses less. .ci/run
 * covers Node.js 20.
 * @param {string | undefined} suitesFolder the checkouts of the third-party test suites
 * @returns {Check[]}
 */
export function listChecks(suitesFolder) {
  const plain = (name) => ({ name, suite: [name] })
  const suitesFlag = suitesFolder === undefined ? [] : ['--suites', suitesFolder]
  return [
    ...['22', '24', '26'].map((version) => ({
      name: `nodes-${version}`,
      suite: version === '22' ? ['nodes', '--quick'] : ['nodes'],
      env: { NODES: version },
    })),
    plain('conformance'),
    { name: 'third-party', suite: ['conformance', '--apps', '', ...suitesFlag] },
    ...['explore', 'operators', 'overlaps'].map(plain),
    ...['drain', 'distant', 'faults', 'posix', 'sanitize', 'programs'].map(plain),
    ...['recipes', 'sessions', 'reloads', 'heaps'].map(plain),
  ]
}

/**
 * The third-party check exits with 0 if it finds no suite, and `distant` if it can open no link.
 * Neither must count as passed.
 * @param {string} name
 * @param {{ status: number | null, signal: string | null, output: string }} ending
 * @returns {Result}
 */
export function judgeCheck(name, { status, signal, output }) {
  if (signal === 'SIGINT' || status === 130) return { verdict: 'not run', note: 'interrupted' }
  if (status !== 0) return { verdict: 'failed', note: signal ?? `exit code ${status}` }
  const missing = [...output.matchAll(/^skipped: the suites? of ([^:]+):/gm)].map(([, it]) => it)
  if (name === 'third-party' && missing.length > 0) {
    const names = [...new Set(missing.join(', ').split(', '))].join(', ')
    return { verdict: 'not run', note: `--suites has no checkout of ${names}` }
  }
  const skipReason = /^skipped: (.+)/m.exec(output)?.[1]
  if (name === 'distant' && skipReason) return { verdict: 'not run', note: skipReason }
  return { verdict: 'passed' }
}

/**
 * @param {readonly Check[]} checks
 * @param {Readonly<Record<string, Result>>} results
 */
export function formatResults(checks, results) {
  const rows = checks.map(({ name }) => {
    const { verdict = 'not run', seconds, note = '' } = results[name] ?? {}
    const time = seconds === undefined ? '' : `${seconds} s`
    return `${name.padEnd(12)} ${verdict.padEnd(8)} ${time.padStart(7)}  ${note}`.trimEnd()
  })
  return rows.join('\n')
}
