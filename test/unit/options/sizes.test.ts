/** Tests parsing and formatting memory sizes. The errors are tested in parse.test.ts. */

import t from 'tap'
import { formatSize, MAX_SIZE_BYTES, parseSize } from '../../../src/options/sizes.js'

t.test('parseSize: accepts decimal and binary units', async (t) => {
  for (const [text, size] of [
    ['0B', 0],
    ['12B', 12],
    ['1kB', 1_000],
    ['1KB', 1_000],
    ['1KiB', 1_024],
    ['300MB', 300_000_000],
    ['2MiB', 2_097_152],
    ['4GB', 4_000_000_000],
    ['1GiB', 1_073_741_824],
    ['1TiB', 2 ** 40],
    ['1000TB', MAX_SIZE_BYTES],
    // The spellings of Docker, systemd and people.
    ['300M', 314_572_800],
    ['1g', 1_073_741_824],
    ['1.5GB', 1_500_000_000],
    ['1 GiB', 1_073_741_824],
    ['64mb', 64_000_000],
  ] as const) {
    t.equal(parseSize(text), size, text)
  }
})

t.test('formatSize: uses the largest unit that is exact', async (t) => {
  for (const text of ['0B', '999B', '1kB', '1KiB', '300MB', '5MiB', '1GB', '1GiB', '3TB', '1TiB'])
    t.equal(formatSize(parseSize(text)), text)
})
