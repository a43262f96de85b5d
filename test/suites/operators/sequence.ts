/** A sequence of an operator's steps, and its one-line text form, which can be replayed. */

/**
 * What is started. `web` and `worker` are single servers with a configuration file, and `list` has
 * both. `flags` and `npm` start the web server without a file, the latter by `npm start`.
 */
export const shapes = ['web', 'worker', 'list', 'flags', 'npm'] as const

/** `replace` moves the old directory away, and `recreate` also deletes it. */
export const deployMethods = ['in-place', 'symlink', 'replace', 'recreate'] as const

/**
 * `dirname`: the configuration file names its apps with `__dirname`. `elsewhere`: commands with a
 * server's name are typed outside the app's directory.
 */
export const traits = ['dirname', 'elsewhere'] as const

/** The deploys only change the disk, and `crash` kills a kid. The others are commands. */
export const actions = [
  'deploy',
  'deploy-broken',
  'crash',
  'start',
  'stop',
  'reload',
  'reload-env',
  'upgrade',
  'upgrade-env',
  'canary',
  'promote',
  'rollback',
] as const

export type Action = (typeof actions)[number]
export type ServerName = 'web' | 'worker'

/** What stays the same throughout a sequence. */
export interface Setup {
  readonly shape: (typeof shapes)[number]
  readonly deployMethod: (typeof deployMethods)[number]
  readonly traits: readonly (typeof traits)[number][]
}

/** Without a name, a step is for all servers, and `start` repeats the first `--daemon` command. */
export interface Step {
  readonly action: Action
  readonly name?: ServerName | undefined
}

export interface Sequence {
  readonly setup: Setup
  readonly steps: readonly Step[]
}

/** The servers that a setup has. */
export function serverNames({ shape }: Setup): ServerName[] {
  if (shape === 'list') return ['web', 'worker']
  return [shape === 'worker' ? 'worker' : 'web']
}

/** `reload web` */
export function formatStep({ action, name }: Step): string {
  return name === undefined ? action : `${action} ${name}`
}

/** `list symlink dirname: start, deploy, reload web` */
export function formatSequence({ setup, steps }: Sequence): string {
  const words = [setup.shape, setup.deployMethod, ...setup.traits]
  return `${words.join(' ')}: ${steps.map(formatStep).join(', ')}`
}

/** The inverse of `formatSequence`. @throws Error for an unknown word */
export function parseSequence(text: string): Sequence {
  const [[shape, deployMethod, ...traitWords] = [], ...steps] = text
    .split(/[:,]/)
    .map((part) => part.trim().split(/\s+/))
  const setup = {
    shape: parseWord(shape, shapes),
    deployMethod: parseWord(deployMethod, deployMethods),
    traits: traitWords.map((word) => parseWord(word, traits)),
  }
  return {
    setup,
    steps: steps.map(([action, name]) => ({
      action: parseWord(action, actions),
      name: name === undefined ? undefined : parseWord(name, serverNames(setup)),
    })),
  }
}

function parseWord<Word extends string>(word: string | undefined, choices: readonly Word[]): Word {
  const found = choices.find((choice) => choice === word)
  if (found === undefined) throw new Error(`"${word}" is none of ${choices.join(', ')}`)
  return found
}
