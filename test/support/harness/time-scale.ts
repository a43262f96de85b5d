/**
 * Sets the time scale of the servers under test: see src/system/time-scale.ts. The test runner
 * makes it generous, so that a busy machine causes no late orders, overloads or warnings. The
 * benchmarks and the other suites do not set it, and so run in real time.
 */

import root, { type Test } from 'tap'

const generousScale = '10'

/** The test runner calls this before it loads each file. */
export function useGenerousTimeScale(): void {
  // Asynchronous, so that the first test cannot fake globals while later files are still loading.
  root.before(async () => setScale(generousScale))
}

/**
 * For tests of the thresholds themselves: servers get the scale 1, as in production. Applies until
 * the end of `t`. Without `t`, it applies to the rest of the test file.
 */
export function useRealTimeScale(t?: Test): void {
  if (t === undefined) {
    root.before(() => setScale('1'))
    return
  }
  const previousScale = process.env.PREFORKD_TIME_SCALE ?? '1'
  setScale('1')
  t.teardown(() => setScale(previousScale))
}

function setScale(scale: string): void {
  process.env.PREFORKD_TIME_SCALE = scale
}
