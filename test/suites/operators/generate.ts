/** Generates a sequence from a seed, by a random walk of the model. */

import { Random } from '../explore/random.js'
import {
  applyStep,
  createModel,
  isRunning,
  isSpecified,
  type Model,
  selectServers,
} from './model.js'
import {
  type Action,
  actions,
  deployMethods,
  type Sequence,
  type Setup,
  type Step,
  serverNames,
  shapes,
  traits,
} from './sequence.js'

/** The first start and the deploys come on top of `stepCount`. */
export function generateSequence(seed: number, stepCount: number): Sequence {
  const random = new Random(seed, 'operators')
  // Lists and symlinks have the most states.
  const setup: Setup = {
    shape: random.pick([...shapes, 'list', 'list']),
    deployMethod: random.pick([...deployMethods, 'symlink', 'symlink']),
    traits: traits.filter(() => random.chance(40)),
  }
  const names = [undefined, ...serverNames(setup)]
  const allSteps = actions.flatMap((action) =>
    [undefined, ...names].map((name) => ({ action, name })),
  )
  const steps: Step[] = []
  let model = createModel(setup)
  const addStep = (step: Step) => {
    steps.push(step)
    model = applyStep(model, step)
  }
  addStep({ action: 'start' })
  for (let index = 0; index < stepCount; index++) {
    const { release, broken } = model.disk
    const isInUse = model.servers.some(({ current }) => current.release === release)
    const canDeploy = !racesWithRestart(model, { action: 'deploy' })
    if (canDeploy && random.chance(isInUse || broken.length > 0 ? 55 : 15)) {
      const name = random.pick(names)
      addStep(random.chance(25) ? { action: 'deploy-broken', name } : { action: 'deploy' })
    }
    const choices = allSteps.filter(
      (step) => isSpecified(model, step) && !racesWithRestart(model, step),
    )
    addStep(random.pick(choices.flatMap((step) => Array<Step>(weighStep(model, step)).fill(step))))
  }
  return { setup, steps }
}

/** Whether the result depends on how far a parent's start has got, which no seed can replay. */
function racesWithRestart(model: Model, step: Step): boolean {
  const isRestarting = selectServers(model, step).some(({ phase }) => phase === 'restarting')
  return isRestarting && step.action !== 'stop'
}

/** Favors the steps that change something, and those that are seldom possible. */
function weighStep({ servers }: Model, step: Step): number {
  const weights: Record<Action, number> = {
    deploy: 0,
    'deploy-broken': 0,
    crash: 2,
    start: servers.some((server) => server.name === step.name && !isRunning(server)) ? 12 : 2,
    stop: 3,
    reload: 4,
    'reload-env': 3,
    upgrade: 2,
    'upgrade-env': 1,
    canary: 5,
    promote: 8,
    rollback: servers.some(({ previous, canary }) => previous ?? canary) ? 8 : 1,
  }
  return weights[step.action]
}
