/**
 * What the manual promises after each step: the exit code, and the copies of the app that run.
 * Pure. The rules come from commands.md and reloads.md, and never from what the code does.
 */

import { type ServerName, type Setup, type Step, serverNames } from './sequence.js'

/** NODE_ENV is saved for `start NAME`, and SECRET stands for the variables that are not. */
export interface Environment {
  readonly NODE_ENV: string
  readonly SECRET: string
}

/** A running copy of the app. */
export interface Copy {
  readonly release: number
  readonly env: Environment
}

export interface Server {
  readonly name: ServerName
  /**
   * Without good code, a `failing` server keeps starting kids, and the list of a `restarting` one
   * keeps starting parents. After a deploy, both may come up at any time.
   */
  phase: 'stopped' | 'up' | 'failing' | 'restarting'
  /** What runs while the server is up. */
  current: Copy
  /** What a rollback returns to. */
  previous: Copy | undefined
  canary: Copy | undefined
  /** What the next reload, upgrade or start by a running list uses. */
  env: Environment
  savedNodeEnv: string
}

export interface Model {
  readonly setup: Setup
  readonly servers: readonly Server[]
  /** The release at the app's path, and the servers whose code in it throws while loading. */
  disk: { readonly release: number; readonly broken: readonly ServerName[] }
  stepCount: number
  /** Whether the last step has to exit with 0. */
  succeeds: boolean
}

/** Release 1 is on disk, and nothing has run yet. */
export function createModel(setup: Setup): Model {
  const env = shellEnvironment(0)
  const servers = serverNames(setup).map(
    (name): Server => ({
      name,
      phase: 'stopped',
      current: { release: 1, env },
      previous: undefined,
      canary: undefined,
      env,
      savedNodeEnv: env.NODE_ENV,
    }),
  )
  return { setup, servers, disk: { release: 1, broken: [] }, stepCount: 0, succeeds: true }
}

/** Each step has a shell with values of its own, so a value shows which command it came from. */
export function shellEnvironment(stepNumber: number): Environment {
  return { NODE_ENV: `step${stepNumber}`, SECRET: `step${stepNumber}` }
}

/** Whether the server has a parent, or a list that keeps starting one. */
export function isRunning({ phase }: Server): boolean {
  return phase !== 'stopped'
}

/** The servers that a step is for. */
export function selectServers({ servers }: Model, { name }: Step): Server[] {
  return servers.filter((server) => name === undefined || server.name === name)
}

/** Whether the manual promises one result for this step. */
export function isSpecified(model: Model, step: Step): boolean {
  const { setup, disk } = model
  if (model.stepCount === 0) return step.action === 'start' && step.name === undefined
  const running = selectServers(model, step).filter(isRunning)
  const areUp = running.every(({ phase }) => phase === 'up')
  const only = running.length === 1 && areUp ? running[0] : undefined
  const isOnDisk = ({ release }: Copy) =>
    setup.deployMethod === 'symlink' || release === disk.release
  switch (step.action) {
    case 'deploy':
      return step.name === undefined
    case 'deploy-broken':
      return true
    case 'crash':
      return only !== undefined && only.canary === undefined && isOnDisk(only.current)
    case 'start':
      return areUp
    case 'stop':
    case 'reload':
    case 'reload-env':
      return running.length > 0
    case 'upgrade':
    case 'upgrade-env':
      return running.length > 0 && setup.shape !== 'list'
    case 'canary':
      return only?.name === 'web' && only.current.release !== disk.release
    case 'promote':
      return only?.canary !== undefined && isOnDisk(only.canary)
    case 'rollback': {
      // If one server was rolled back alone, the list has no one direction to go in.
      const releases = selectForRollback(running).map(({ current }) => current.release)
      return areUp && new Set(releases).size === 1
    }
  }
}

/** Returns the model after a step for which `isSpecified` is true. */
export function applyStep(before: Model, step: Step): Model {
  const model = structuredClone(before)
  model.stepCount++
  model.succeeds = changeServers(model, step).every(Boolean)
  return model
}

/** Returns whether the step succeeds, for each server in which it can fail. */
function changeServers(model: Model, step: Step): boolean[] {
  const selected = selectServers(model, step)
  const running = selected.filter(isRunning)
  const shell = shellEnvironment(model.stepCount)
  switch (step.action) {
    case 'deploy':
    case 'deploy-broken': {
      const broken = step.action === 'deploy' ? [] : selected.map(({ name }) => name)
      model.disk = { release: model.disk.release + 1, broken }
      return []
    }
    case 'crash':
      return []
    case 'start':
      return startServers(model, step, shell)
    case 'stop':
      for (const server of running) stopServer(server)
      return []
    case 'reload':
      return running.map((server) => reloadServer(model, server, server.env))
    case 'reload-env': {
      const results = running.map((server) => reloadServer(model, server, shell))
      if (results.every(Boolean)) for (const server of selected) setEnvironment(server, shell)
      return results
    }
    case 'upgrade':
      return running.map((server) => upgradeServer(model, server, server.env))
    case 'upgrade-env':
      return running.map((server) => upgradeServer(model, server, shell))
    case 'canary':
      return running.map((server) => startCanary(model, server))
    case 'promote':
      for (const server of running) switchTo(model, server, server.canary as Copy)
      return []
    case 'rollback':
      return selectForRollback(running).map((server) => rollBack(model, server))
  }
}

function startServers(model: Model, step: Step, shell: Environment): boolean[] {
  const named = model.servers.find(({ name }) => name === step.name)
  if (model.servers.some(isRunning))
    return named?.phase === 'stopped' ? [startServer(model, named)] : []
  const env = { ...shell, NODE_ENV: named?.savedNodeEnv ?? shell.NODE_ENV }
  for (const server of model.servers) server.env = env
  return selectServers(model, step).map((server) => startServer(model, server))
}

function startServer(model: Model, server: Server): boolean {
  if (!model.disk.broken.includes(server.name)) return upgradeServer(model, server, server.env)
  if (model.setup.shape === 'list') server.phase = 'restarting'
  return false
}

function stopServer(server: Server): void {
  server.phase = 'stopped'
  server.previous = undefined
  server.canary = undefined
}

function reloadServer(model: Model, server: Server, env: Environment): boolean {
  if (model.disk.broken.includes(server.name)) {
    server.canary = undefined
    // A worker's old kid exits first, and only a symlink leaves its release to return to.
    if (server.name === 'worker' && model.setup.deployMethod !== 'symlink') server.phase = 'failing'
    return false
  }
  setEnvironment(server, env)
  switchTo(model, server, { release: model.disk.release, env })
  return true
}

/** A new parent does not know about earlier releases. */
function upgradeServer(model: Model, server: Server, env: Environment): boolean {
  const succeeds = reloadServer(model, server, env)
  if (succeeds) server.previous = undefined
  return succeeds
}

function setEnvironment(server: Server, env: Environment): void {
  server.env = env
  server.savedNodeEnv = env.NODE_ENV
}

function switchTo({ setup }: Model, server: Server, copy: Copy): void {
  const isNewDirectory = setup.deployMethod === 'symlink' && copy.release !== server.current.release
  if (isNewDirectory && server.phase === 'up') server.previous = server.current
  server.phase = 'up'
  server.current = copy
  server.canary = undefined
}

function startCanary({ disk }: Model, server: Server): boolean {
  const isGood = !disk.broken.includes(server.name)
  server.canary = isGood ? { release: disk.release, env: server.env } : undefined
  return isGood
}

/** The servers with a canary, or else those that have taken the newest release. */
function selectForRollback(servers: readonly Server[]): Server[] {
  const withCanary = servers.filter(({ canary }) => canary !== undefined)
  if (withCanary.length > 0) return withCanary
  const newestOf = ({ current, previous }: Server) =>
    Math.max(current.release, previous?.release ?? 0)
  return servers.filter((server) => newestOf(server) === Math.max(...servers.map(newestOf)))
}

function rollBack(model: Model, server: Server): boolean {
  // The reload of a canary that is canceled has failed, so no rollback returns to its release.
  if (server.canary?.release === server.previous?.release) server.previous = undefined
  const copy = server.canary === undefined ? server.previous : server.current
  if (copy !== undefined) switchTo(model, server, copy)
  return copy !== undefined
}
