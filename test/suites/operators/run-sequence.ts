/** Runs a sequence with real commands, and compares the apps with the model after each step. */

import { findLeftoverProcesses, pollUntilEmpty } from '../../support/harness/final-checks.js'
import { signal, withTimeout } from '../../support/harness/processes.js'
import type { TestProcess } from '../../support/harness/test-process.js'
import {
  applyStep,
  createModel,
  isRunning,
  isSpecified,
  type Model,
  type Server,
  selectServers,
  shellEnvironment,
} from './model.js'
import {
  type Action,
  formatSequence,
  formatStep,
  type Sequence,
  type Setup,
  type Step,
} from './sequence.js'
import { expectedReport, Site } from './site.js'

/** The first difference from the model. */
export interface Failure {
  readonly problem: string
  /** The sequence up to the step that failed, for `--replay`. */
  readonly replay: string
  /** Each step, with its command's output and exit code. */
  readonly transcript: string
}

interface StepRecord {
  readonly step: Step
  command?: TestProcess
}

/** Resolves to undefined if the CLI at `cliPath` does what the model says. */
export async function runSequence(
  { setup, steps }: Sequence,
  cliPath: string,
): Promise<Failure | undefined> {
  const site = new Site(setup, cliPath)
  const records: StepRecord[] = []
  let model = createModel(setup)
  /** `reload --canary` keeps running until a later step ends the canary. */
  let canaryCommand: TestProcess | undefined
  try {
    site.deploy(model.disk)
    for (const step of steps) {
      const { action, name } = step
      const record: StepRecord = { step }
      records.push(record)
      if (!isSpecified(model, step)) throw new Error('the model has no rule for this step here')
      model = applyStep(model, step)
      if (action === 'deploy' || action === 'deploy-broken') site.deploy(model.disk)
      else if (action === 'crash') await killCopies(site, model, step)
      else {
        const isElsewhere = name !== undefined && setup.traits.includes('elsewhere')
        const shell = shellEnvironment(model.stepCount)
        const command = site.startCommand(commandArgs(setup, step), shell, isElsewhere)
        record.command = command
        const startsCanary = action === 'canary' && model.succeeds
        if (startsCanary) await command.waitForOutput('canary: ')
        else await checkExitCode(command, action, model.succeeds)
        if (startsCanary || !model.servers.some(({ canary }) => canary)) {
          if (canaryCommand) await checkExitCode(canaryCommand, 'canary', action === 'promote')
          canaryCommand = startsCanary ? command : undefined
        }
      }
      for (const server of model.servers) await checkServer(site, model, server, step)
    }
    if (!model.servers.some(isRunning)) throwFirst(await findLeftoverProcesses(site))
    return undefined
  } catch (error) {
    return {
      problem: (error as Error).message,
      replay: formatSequence({ setup, steps: steps.slice(0, records.length) }),
      transcript: records.map(formatRecord).join('\n'),
    }
  } finally {
    await site.remove()
  }
}

function commandArgs({ shape }: Setup, { action, name }: Step): string[] {
  const selector = name === undefined ? [] : [name]
  const updateEnv = action.endsWith('-env') ? ['--update-env'] : []
  if (action === 'start' && name === undefined) {
    const flags = ['--daemon', '--name', 'web', '--kids', '1']
    if (shape === 'npm') return [...flags, 'npm', 'start']
    return shape === 'flags' ? [...flags, 'web.js'] : ['--daemon']
  }
  if (action === 'upgrade' || action === 'upgrade-env')
    return ['ctl', 'upgrade', ...selector.map((each) => `--name=${each}`), ...updateEnv]
  if (action === 'canary') return ['reload', ...selector, '--canary', '1h']
  return [action === 'reload-env' ? 'restart' : action, ...selector, ...updateEnv]
}

async function killCopies(site: Site, model: Model, step: Step): Promise<void> {
  const pids = selectServers(model, step).flatMap(({ name }) => site.copyPids(name))
  for (const pid of pids) await signal(pid, 'SIGKILL')
}

async function checkExitCode(command: TestProcess, action: Action, succeeds: boolean) {
  const exit = await withTimeout(command.ended, `the exit of ${action}`)
  // A failed start has the code of a parent, or that of a command if it asks a running list.
  const failureCodes = action === 'start' ? [1, 3] : [1]
  const codes = succeeds ? [0] : failureCodes
  if (!codes.includes(exit as number))
    throw new Error(`${action} exited with ${exit} instead of ${codes.join(' or ')}`)
}

/**
 * Exit code 0 means that the result is there already, except that old kids may still drain. After
 * a crash or a failure, a kid may still be starting.
 */
async function checkServer(site: Site, model: Model, server: Server, { action }: Step) {
  const { name, phase, current, canary } = server
  const copies = phase === 'up' ? [current, canary ?? []].flat() : []
  const expected = copies.map((copy) => expectedReport(model, copy)).sort()
  const mayBeStarting = action === 'crash' || !model.succeeds
  const describe = (verb: string, reports: string[]) =>
    `${name} ${verb}\n  ${reports.join('\n  ') || 'nothing'}\ninstead of\n  ${expected.join('\n  ') || 'nothing'}`
  const findDifference = async () => {
    const reports = (await site.collectReports(name)).sort()
    if (site.hasWorkerOverlapped()) throw new Error('two copies of the worker ran at once')
    if (phase === 'failing' || phase === 'restarting') return []
    if (reports.join() === expected.join()) return []
    const mayBeDraining = phase === 'up' && expected.every((each) => reports.includes(each))
    if (!mayBeStarting && !mayBeDraining) throw new Error(describe('runs', reports))
    return [describe('runs', reports)]
  }
  throwFirst(await pollUntilEmpty(findDifference))
  // None after a deploy: from the tenth request on, each reload would wait 2 s for more traffic.
  if (name !== 'web' || phase !== 'up' || action.startsWith('deploy')) return
  const report = await site.fetchReport()
  if (!expected.includes(report)) throw new Error(describe('serves', [report]))
}

function throwFirst([problem]: readonly string[]): void {
  if (problem !== undefined) throw new Error(problem)
}

function formatRecord({ step, command }: StepRecord, index: number): string {
  const title = `${index + 1}. ${formatStep(step)}`
  if (command === undefined) return title
  const args = command.process.spawnargs.slice(2).join(' ')
  const output = command.outputTail.trimEnd().replace(/^/gm, '     ')
  return `${title}: preforkd ${args} (exit code ${command.exit ?? 'pending'})\n${output}`
}
