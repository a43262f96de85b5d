/**
 * Configures fast-check with a fixed seed, so that runs are reproducible. Every property test
 * imports it. Use SEED=random (or a number) and RUNS=100000 to search further, and turn any finding
 * into a regular test.
 */

import fc from 'fast-check'

const seedSetting = process.env.SEED ?? '20260101'
fc.configureGlobal({
  ...(seedSetting !== 'random' && { seed: Number(seedSetting) }),
  // Otherwise arrays and strings have at most 10 elements, regardless of `maxLength`.
  defaultSizeToMaxWhenMaxSpecified: true,
})

export default fc
