/**
 * Parses the flags of `preforkd simulate` into the variants to compare, and into a scenario for
 * each.
 */

import { availableParallelism } from 'node:os'
import { UsageError } from '../../common/errors.js'
import { findClosestWord } from '../../options/did-you-mean.js'
import { parseDuration } from '../../options/durations.js'
import { hasClients } from '../../options/listen-address.js'
import { flagName } from '../../options/option-text.js'
import { parseOptions } from '../../options/parse.js'
import type { PreforkerOptions } from '../../options/registry.js'
import { buildCoreSettings } from '../../parent/loop/settings.js'
import { parseInteger } from '../herd/lab/lab-options.js'
import {
  type ReadConfiguration,
  type SimulateRequest,
  simulateDefaults,
  simulatedOptions,
} from './flags.js'
import { type BalanceAlgorithm, balanceAlgorithms } from './sizing/balancer.js'
import { parseRate, poissonLoad, readRecordedLoad, type SimulatedLoad } from './sizing/load.js'
import type { Scenario } from './sizing/run-scenario.js'
import { parseServiceModel, parseTime, withBlockingRequests } from './sizing/service-time.js'

type FlagValues = SimulateRequest['flagValues']

export interface Variant {
  /** The values that distinguish this variant, such as `kids 4, slots 1`. */
  readonly name: string
  readonly flagValues: FlagValues
}

const loadNames = ['rate', 'service', 'block'] as const
const comparableOptionNames = [
  ...loadNames,
  'from',
  'timeout',
  'cores',
  'hosts',
  'balance',
  'clients',
  'kidStarts',
  'seed',
  ...simulatedOptions,
]

/** Expands the --compare flags into every combination of their values. Throws UsageError. */
export function expandVariants({ flagValues, compare }: SimulateRequest): Variant[] {
  let variants: Variant[] = [{ name: '', flagValues }]
  for (const text of compare) {
    const [rawName = '', values = ''] = text.split(/=(.*)/s)
    const name = rawName.trim().replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
    if (!comparableOptionNames.includes(name)) {
      const suggestion = findClosestWord(name, comparableOptionNames)
      const hint = suggestion === undefined ? '' : `, did you mean ${suggestion}?`
      throw new UsageError(
        `--compare must look like kids=4,8, but there is no option ${rawName}${hint}`,
      )
    }
    if (!values.split(',').every((value) => value.trim() !== '')) {
      throw new UsageError(`--compare must look like kids=4,8, not ${JSON.stringify(text)}`)
    }
    if (flagValues[name] !== undefined) {
      throw new UsageError(`${flagName(name)} and --compare ${text} cannot be combined`)
    }
    variants = variants.flatMap((variant) =>
      values.split(',').map((value) => ({
        name: `${variant.name}${variant.name && ', '}${rawName} ${value.trim()}`,
        flagValues: { ...variant.flagValues, [name]: value.trim() },
      })),
    )
  }
  return variants
}

/** Builds the scenario for one set of flag values. Throws UsageError. */
export async function buildScenario(
  flagValues: FlagValues,
  cwd: string,
  readConfiguration: ReadConfiguration,
): Promise<Scenario> {
  const cores = parseCoreCount(flagValues)
  const hostCount = parseHostCount(flagValues)
  const load = parseLoad(flagValues)
  const kidStartupCpuMs = parseTime(flagValues.kidStarts ?? simulateDefaults.kidStarts)
  if (kidStartupCpuMs === undefined) {
    throw new UsageError(
      `--kid-starts must be a time like 60ms, not ${JSON.stringify(flagValues.kidStarts)}`,
    )
  }
  const clientTimeoutMs =
    flagValues.timeout === undefined ? undefined : parseDuration(flagValues.timeout, '--timeout')
  // The pool's defaults and `kids: 'max'` follow the simulated cores, not those of this machine.
  const options = parseOptions(await readServerOptions(flagValues, cwd, readConfiguration), cores)
  const { serves, backlog } = options
  if (serves.kind === 'server') {
    throw new UsageError(
      'a server that accepts connections itself gets no orders, so there is nothing to simulate',
    )
  }
  if (!hasClients(options)) {
    throw new UsageError('a worker or a job has no clients, so there is nothing to simulate')
  }
  const isHttp = serves.kind === 'app' || (serves.kind === 'handler' && serves.protocol === 'http')
  const settings = {
    ...buildCoreSettings(options, []),
    isBacklogLengthKnown: [true],
    appsCallListen: false,
    sendsPressureNotices: isHttp,
  }
  return {
    settings,
    isUnbounded: options.policies.hasNoSlotLimit,
    load,
    cores,
    backlog,
    kidStartupCpuMs,
    hostCount,
    balanceAlgorithm: parseBalanceAlgorithm(flagValues),
    clientTimeoutMs,
  }
}

function parseCoreCount({ cores }: FlagValues): number {
  return cores === undefined ? availableParallelism() : parseInteger('--cores', cores, 1, 1_024)
}

export function parseHostCount({ hosts = '1' }: FlagValues): number {
  return parseInteger('--hosts', hosts, 1, 100)
}

function parseBalanceAlgorithm({ balance = 'round-robin' }: FlagValues): BalanceAlgorithm {
  const algorithm = balanceAlgorithms.find((name) => name === balance.toLowerCase())
  if (algorithm !== undefined) return algorithm
  throw new UsageError(
    `--balance must be ${balanceAlgorithms.join(', ')}, not ${JSON.stringify(balance)}`,
  )
}

function parseLoad(flagValues: FlagValues): SimulatedLoad {
  const { from, rate, service, block } = flagValues
  if (from !== undefined) {
    const otherLoadFlag = [...loadNames, 'clients'].find((name) => flagValues[name] !== undefined)
    if (otherLoadFlag === undefined) return readRecordedLoad(from)
    throw new UsageError(
      `--from and --${otherLoadFlag} cannot be combined: the file defines the load`,
    )
  }
  if (rate === undefined || service === undefined) {
    throw new UsageError(
      "simulate requires a load: --rate 300/s --service '3ms cpu + 20ms wait', or --from FILE",
    )
  }
  const work =
    block === undefined
      ? parseServiceModel(service)
      : withBlockingRequests(parseServiceModel(service), block)
  const { clients = simulateDefaults.clients, seed = simulateDefaults.seed } = flagValues
  const count = parseInteger('--clients', clients, 1, 10_000_000)
  return poissonLoad(parseRate(rate), work, count, parseInteger('--seed', seed, 1, 2 ** 31 - 1))
}

async function readServerOptions(
  flagValues: FlagValues,
  cwd: string,
  readConfiguration: ReadConfiguration,
): Promise<PreforkerOptions> {
  const { config = false, only } = flagValues
  const explicitFlags = Object.entries(flagValues).filter(([name]) =>
    simulatedOptions.some((one) => one === name),
  )
  // The options require something to serve, so name a dummy handler. It is never loaded.
  const handlerEntries = config === false ? [['handler', 'simulated'] as const] : []
  const serverFlags = {
    action: 'serve',
    config,
    only,
    envFiles: [],
    optionTexts: new Map([...handlerEntries, ...explicitFlags]),
  } as const
  return (await readConfiguration(serverFlags, {}, cwd)).explicitOptions
}
