/** Tests the flags of `preforkd herd`, its checks before a run, and its text tables. */

import { test } from 'tap'
import { parseFlags } from '../../../../src/cli/flags.js'
import {
  checkSystemLimits,
  type LabFlags,
  parseLabOptions,
} from '../../../../src/tools/herd/lab/lab-options.js'
import { shapeNames } from '../../../../src/tools/herd/load-shapes.js'
import { explainMissingClusterReusePort } from '../../../../src/tools/herd/machine.js'
import { collectWarnings } from '../../../../src/tools/herd/measure.js'
import { groupMeasurements } from '../../../../src/tools/herd/show/aggregate.js'
import { strategyNames } from '../../../../src/tools/herd/strategies.js'
import { formatTables, sparkline } from '../../../../src/tools/herd/text-tables.js'
import { sampleRun } from '../../../support/fakes/herd-results.js'
import { usageErrorOf } from '../../options/usage-error.js'

const parse = (flagValues: LabFlags) => parseLabOptions(flagValues, () => 7)

test('herd benchmark: without flags, runs all strategies and load shapes', async (t) => {
  t.strictSame(parse({}), {
    kids: [8],
    rounds: 5,
    seconds: 1,
    clients: 32,
    rate: 1000,
    seed: 7,
    quick: false,
    shapes: shapeNames,
    strategies: strategyNames,
  })
})

test('herd benchmark: --quick has smaller defaults, which explicit flags override', async (t) => {
  const quickOptions = parse({ quick: true })
  t.ok(
    quickOptions.rounds * quickOptions.seconds < 1 &&
      quickOptions.shapes.length < shapeNames.length,
  )
  t.match(parse({ quick: true, rounds: '9', kids: '3' }), { rounds: 9, kids: [3], quick: true })
})

test('herd benchmark: list flags are deduplicated and put in the standard order', async (t) => {
  t.match(
    parse({
      kids: '32,8,8',
      shapes: 'burst, trickle',
      strategies: 'queue,accept,queue',
      seed: '0',
    }),
    { kids: [8, 32], shapes: ['trickle', 'burst'], strategies: ['accept', 'queue'], seed: 0 },
  )
})

test('herd benchmark: an invalid value is rejected with a message that names the flag', async (t) => {
  const list = strategyNames.join(', ')
  for (const [flagValues, message] of [
    [
      { strategies: 'accept,tea' },
      `unknown strategy "tea" in --strategies: expected one of ${list}`,
    ],
    [{ strategies: '' }, `unknown strategy "" in --strategies: expected one of ${list}`],
    [
      { shapes: 'constructor' },
      `unknown shape "constructor" in --shapes: expected one of ${shapeNames.join(', ')}`,
    ],
    [{ kids: '0' }, '--kids must be a whole number from 1 to 64, not "0"'],
    [{ kids: '8,65' }, '--kids must be a whole number from 1 to 64, not "65"'],
    [{ kids: '1,2,3,4,5,6,7,8,9' }, '--kids must be at most 8 different numbers, not 9'],
    [{ rounds: '0' }, '--rounds must be a whole number from 1 to 100, not "0"'],
    [{ rounds: '1.5' }, '--rounds must be a whole number from 1 to 100, not "1.5"'],
    [{ seconds: '0.01' }, '--seconds must be a number from 0.1 to 60, not "0.01"'],
    [{ seconds: '61' }, '--seconds must be a number from 0.1 to 60, not "61"'],
    [{ seconds: '1s' }, '--seconds must be a number from 0.1 to 60, not "1s"'],
    [{ clients: '513' }, '--clients must be a whole number from 1 to 512, not "513"'],
    [{ rate: '-1' }, '--rate must be a whole number from 1 to 20000, not "-1"'],
    [{ seed: '' }, '--seed must be a whole number from 0 to 2147483647, not ""'],
  ] as const) {
    t.equal(
      usageErrorOf(() => parse(flagValues)),
      message,
    )
  }
})

test('herd benchmark: too few file descriptors or ports are reported before the run starts', async (t) => {
  const errorFor = (
    shapes: string,
    kids: string,
    maxDescriptors: number,
    ephemeralPortCount: number,
  ) =>
    usageErrorOf(() =>
      checkSystemLimits(parse({ shapes, kids }), { maxDescriptors, ephemeralPortCount }),
    )
  t.equal(errorFor('trickle', '64', 448, 64), 'not refused')
  t.equal(
    errorFor('trickle', '64', 447, 64),
    'herd needs 448 descriptors for 64 kids and 32 connections, but the limit is 447: raise it (ulimit -n)',
  )
  t.match(
    errorFor('sweep', '1', 447, 64),
    /^herd needs 448 descriptors for 64 kids/,
    'the sweep uses its own kid counts',
  )
  t.equal(
    errorFor('trickle', '64', 448, 63),
    'herd needs 64 local ports for 32 connections, but there are 63: widen net.ipv4.ip_local_port_range',
  )
})

test('herd benchmark: has its own flags and help text', async (t) => {
  t.match(parseFlags(['herd', '--quick', '--kids', '4']), { action: 'run' })
  const help = parseFlags(['herd', '--help'])
  const text = help.action === 'print' ? help.text : ''
  for (const name of [...strategyNames, ...shapeNames]) t.match(text, `\n  ${name} `)
  t.match(
    usageErrorOf(() => parseFlags(['herd', 'accept'])),
    /^unexpected argument "accept"/,
  )
  t.match(
    usageErrorOf(() => parseFlags(['herd', '--listen', '1'])),
    /^unknown option '--listen'/,
  )
})

test('herd benchmark: cluster-reuseport needs a Node.js version with reusePort', async (t) => {
  for (const version of ['22.12.0', '23.1.0', '24.0.0', '22.20.1'])
    t.equal(explainMissingClusterReusePort(version), undefined, version)
  for (const version of ['20.20.2', '22.11.0', '23.0.0'])
    t.match(
      explainMissingClusterReusePort(version),
      /^Node\.js \d+\.\d+\.\d+ does not support listen/,
      version,
    )
})

test('herd benchmark: warns about each condition that makes a measurement unreliable', async (t) => {
  const fine = {
    overflows: 0,
    drops: 0,
    saturated: false,
    answered: 400,
    failed: 0,
    others: 0.1,
    accepted: [200, 200],
  }
  t.strictSame(collectWarnings(fine), [])
  t.match(collectWarnings({ ...fine, overflows: 3 }), [/overflowed 3 times/])
  t.match(collectWarnings({ ...fine, saturated: true }), [/client was the bottleneck/])
  t.match(collectWarnings({ ...fine, others: 0.5 }), [/Other programs used 50 % of all cores/])
  t.match(collectWarnings({ ...fine, answered: 399, failed: 1 }), [/^1 connections failed/])
  t.match(collectWarnings({ ...fine, accepted: [200, 199] }), [/accepted 399 connections/])
  t.match(collectWarnings({ ...fine, answered: 30, accepted: [15, 15] }), [/Fewer than 20/])
})

test('herd tables: list every strategy under every load shape, and the unavailable strategies', async (t) => {
  const lines = sampleRun()
  const text = formatTables(lines)
  t.match(
    text,
    /^2 x AMD EPYC .*, Linux 6\.18\.44, Node\.js v20\.20\.2, preforkd .* at 0123abc\+$/m,
  )
  const cells = groupMeasurements(lines)
  for (const { shape, kids } of cells) {
    const title = shape === 'sweep' ? 'sweep: ' : `${shape}, ${kids} kids: `
    t.match(text, `\n${title}`)
  }
  for (const { strategy } of cells) t.match(text, `\n  ${strategy} `)
  for (const line of lines) {
    if (line.type === 'unavailable') t.match(text, `${line.strategy} was skipped: ${line.reason}`)
  }
})

test('herd sparkline: is blank only for a kid without any connection', async (t) => {
  const [cell] = groupMeasurements(sampleRun()) as [ReturnType<typeof groupMeasurements>[0]]
  const [round] = cell.measurements as [(typeof cell.measurements)[0]]
  const rounds = [{ ...round, kidsAccepted: [0, 1, 500, 1000] }]
  t.equal(sparkline({ ...cell, measurements: rounds }), ' ▁▄█')
})
