/**
 * Parses the flags of `preforkd simulate` into the variants to compare, and into a scenario for
 * each.
 */

import { availableParallelism } from 'node:os'
import { readConfiguration } from '../../cli/configuration.js'
import { flagName } from '../../cli/flag-names.js'
import { UsageError } from '../../errors.js'
import { parseDuration } from '../../options/durations.js'
import { nearest } from '../../options/nearest.js'
import { poolSize } from '../../options/parse.js'
import type { Options } from '../../options/registry.js'
import { settingsOf } from '../../parent/loop/settings.js'
import { type Simulation, simulateDefaults, simulatedOptions } from './flags.js'
import { type Balance, balances } from './sizing/balancer.js'
import { atRate, type Load, rateOf, recordedIn } from './sizing/load.js'
import type { Scene } from './sizing/play.js'
import { timeOf, withBlocks, workOf } from './sizing/work.js'

type Texts = Simulation['texts']

export interface Choice {
  /** The values that distinguish this variant, such as `kids 4, slots 1`. */
  readonly name: string
  readonly texts: Texts
}

const loadNames = ['rate', 'service', 'block'] as const
const comparable = [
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
export function choicesOf({ texts, compare }: Simulation): Choice[] {
  let choices: Choice[] = [{ name: '', texts }]
  for (const text of compare) {
    const [written = '', values = ''] = text.split(/=(.*)/s)
    const name = written.trim().replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
    if (!comparable.includes(name)) {
      const near = nearest(name, comparable)
      const hint = near === undefined ? '' : `, did you mean ${near}?`
      throw new UsageError(
        `--compare must look like kids=4,8, but there is no option ${written}${hint}`,
      )
    }
    if (!values.split(',').every((value) => value.trim() !== '')) {
      throw new UsageError(`--compare must look like kids=4,8, not ${JSON.stringify(text)}`)
    }
    if (texts[name] !== undefined) {
      throw new UsageError(`${flagName(name)} and --compare ${text} cannot be combined`)
    }
    choices = choices.flatMap((choice) =>
      values.split(',').map((value) => ({
        name: `${choice.name}${choice.name && ', '}${written} ${value.trim()}`,
        texts: { ...choice.texts, [name]: value.trim() },
      })),
    )
  }
  return choices
}

/** Builds the scenario for one set of flag values. Throws UsageError. */
export async function sceneOf(texts: Texts, cwd: string): Promise<Scene> {
  const cores = wholeOf(texts, 'cores', availableParallelism(), 1_024)
  const hosts = hostsOf(texts)
  const load = loadOf(texts)
  const kidStarts = timeOf(texts.kidStarts ?? simulateDefaults.kidStarts)
  if (kidStarts === undefined) {
    throw new UsageError(
      `--kid-starts must be a time like 60ms, not ${JSON.stringify(texts.kidStarts)}`,
    )
  }
  const timeout =
    texts.timeout === undefined ? undefined : parseDuration(texts.timeout, '--timeout')
  const options = await optionsOf(texts, cwd)
  const { serves, backlog, fixed, given } = options
  if (serves.kind === 'server') {
    throw new UsageError(
      'a server that accepts connections itself gets no orders, so there is nothing to simulate',
    )
  }
  const sizes = Object.fromEntries(given.map((name) => [name, options[name as keyof Options]]))
  const pool = fixed ? options : { ...options, ...poolSize(sizes, cores) }
  const isHttp = serves.kind === 'app' || (serves.kind === 'handler' && serves.protocol === 'http')
  const settings = { ...settingsOf(pool, []), depthKnown: [true], pressure: isHttp }
  return { settings, load, cores, backlog, kidStarts, hosts, balance: balanceOf(texts), timeout }
}

export function hostsOf(texts: Texts): number {
  return wholeOf(texts, 'hosts', 1, 100)
}

function balanceOf({ balance = 'round-robin' }: Texts): Balance {
  const found = balances.find((name) => name === balance.toLowerCase())
  if (found !== undefined) return found
  throw new UsageError(`--balance must be ${balances.join(', ')}, not ${JSON.stringify(balance)}`)
}

function loadOf(texts: Texts): Load {
  const { from, rate, service, block } = texts
  if (from !== undefined) {
    const other = [...loadNames, 'clients'].find((name) => texts[name] !== undefined)
    if (other === undefined) return recordedIn(from)
    throw new UsageError(`--from and --${other} cannot be combined: the file defines the load`)
  }
  if (rate === undefined || service === undefined) {
    throw new UsageError(
      "simulate requires a load: --rate 300/s --service '3ms cpu + 20ms wait', or --from FILE",
    )
  }
  const work = block === undefined ? workOf(service) : withBlocks(workOf(service), block)
  const clients = wholeOf(texts, 'clients', Number(simulateDefaults.clients), 10_000_000)
  return atRate(rateOf(rate), work, clients, wholeOf(texts, 'seed', 1, 2 ** 31 - 1))
}

async function optionsOf(texts: Texts, cwd: string): Promise<Options> {
  const { config = false, only } = texts
  const given = Object.entries(texts).filter(([name]) =>
    simulatedOptions.some((one) => one === name),
  )
  // The options require something to serve, so name a dummy handler. It is never loaded.
  const served = config === false ? [['handler', 'simulated'] as const] : []
  const all = {
    action: 'serve',
    watch: false,
    config,
    only,
    envFiles: [],
    texts: new Map([...served, ...given]),
  } as const
  return (await readConfiguration(all, {}, cwd)).options
}

function wholeOf(texts: Texts, name: string, standard: number, most: number): number {
  const text = texts[name]
  if (text === undefined) return standard
  const number = /^\d{1,10}$/.test(text) ? Number(text) : 0
  if (number >= 1 && number <= most) return number
  throw new UsageError(
    `${flagName(name)} must be a whole number from 1 to ${most}, not ${JSON.stringify(text)}`,
  )
}
