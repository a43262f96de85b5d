/** Tests which release kids start from as a symlink moves, and which one a rollback restores. */

import { mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { type Test, test } from 'tap'
import { type KidStage, newKid } from '../../../src/core/kids/kid-record.js'
import { newState } from '../../../src/core/state.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../src/options/registry.js'
import { pinRelease } from '../../../src/parent/kids/spawn/release.js'
import { isRestorable, Releases } from '../../../src/parent/loop/releases.js'
import { buildCoreSettings } from '../../../src/parent/loop/settings.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { setCanary, setRollout } from '../core/rollouts.js'

const onDemand = { startKids: 0, minSpare: 0 }

/** The directories a, b and c, with a server that was started through a symlink to a. */
function createSite(t: Test, given: PreforkerOptions = {}) {
  const root = shortTempDirectory(t)
  for (const name of ['a', 'b', 'c']) mkdirSync(`${root}/${name}`)
  const shorten = (text: string) => text.replaceAll(`${root}/`, '')
  const pointTo = (name: string) => {
    rmSync(`${root}/current`, { force: true })
    symlinkSync(name, `${root}/current`)
  }
  pointTo('a')
  const options = parseOptions({ handler: `${root}/current/h.js`, ...given })
  const log: string[] = []
  const releases = new Releases(pinRelease(options), (_, message) => log.push(shorten(message)))
  const state = newState(buildCoreSettings(options, []))
  const { generations } = state
  /** Begins a generation, which becomes the current one unless its reload is undone. */
  const reload = (release = pinRelease(options), { isUndone = false } = {}) => {
    releases.add(state, release)
    generations.last++
    if (!isUndone) generations.current = generations.last
  }
  return {
    releases,
    state,
    generations,
    log,
    pointTo,
    deploy(name: string, outcome = {}) {
      pointTo(name)
      reload(undefined, outcome)
    },
    rollBack: () => reload(releases.rollbackTarget(generations.current)),
    remove: (name: string) => rmSync(`${root}/${name}`, { recursive: true }),
    reject: (name: string) => releases.recordRejection(state, `${root}/${name}`),
    addKid(number: number, stage: KidStage, generation = 1) {
      state.kids.set(number, { ...newKid(number, 0, generation, state.settings, 0), stage })
    },
    status: () => JSON.parse(shorten(JSON.stringify(releases.status(state)))),
    /** The directory that kid 9 would start from. */
    directoryForKid: () =>
      shorten(
        releases.releaseForKid(state, { number: 9, index: 0, generation: generations.current })
          .directory,
      ),
    /** The directory that a rollback would restore, or why there is none. */
    rollbackTarget() {
      try {
        return shorten(releases.rollbackTarget(generations.current).directory)
      } catch (error) {
        return shorten((error as Error).message).replace('cannot roll back: ', '')
      }
    },
  }
}

type Site = ReturnType<typeof createSite>

/** Each row prepares a site. The symlink then moves to b. */
const spawnCases: [string, PreforkerOptions, (site: Site) => unknown, directory: string][] = [
  ['in an ordinary pool', {}, () => {}, 'a'],
  ['with pinRelease off', { pinRelease: 'off' }, () => {}, 'b'],
  ['if its release was deleted', {}, (site) => site.remove('a'), 'b'],
  ['in an empty on-demand pool', onDemand, (site) => site.addKid(9, 'pending'), 'b'],
  ['on demand, beside a draining kid', onDemand, (site) => site.addKid(1, 'leaving'), 'b'],
  ['on demand, beside a serving kid', onDemand, (site) => site.addKid(1, 'up'), 'a'],
  ['on demand, if b was rejected', onDemand, (site) => site.reject('b'), 'a'],
  ['on demand, after a rollback', onDemand, (site) => [site.deploy('b'), site.rollBack()], 'a'],
  ['on demand, in a reload', onDemand, (site) => setRollout(site.state), 'a'],
  ['on demand, beside a canary', onDemand, (site) => setCanary(site.state), 'a'],
]

test('Releases: a new kid follows a moved symlink only if that is necessary or safe', async (t) => {
  for (const [title, options, prepare, directory] of spawnCases) {
    const site = createSite(t, options)
    prepare(site)
    site.pointTo('b')
    t.equal(site.directoryForKid(), directory, title)
  }
  const unmoved = createSite(t, { pinRelease: 'off' })
  t.strictSame([unmoved.directoryForKid(), unmoved.log], ['a', []])
})

test('Releases: logs a moved symlink once, unless a reload has tried its target', async (t) => {
  const site = createSite(t)
  const logsFor = (name: string) => {
    site.pointTo(name)
    site.directoryForKid()
    site.releases.logMovedSymlink(site.state)
    return site.log.splice(0)
  }
  t.strictSame(logsFor('a'), [])
  t.strictSame(logsFor('dangling'), [])
  setRollout(site.state)
  t.strictSame(logsFor('b'), [], 'not during a reload')
  site.state.rollout = undefined
  t.strictSame(logsFor('b'), [
    'current now points to b: a reload will deploy it, until then kids start from a',
  ])
  site.deploy('c', { isUndone: true })
  t.strictSame(logsFor('c'), [])
  const unpinned = createSite(t, { pinRelease: 'off' })
  unpinned.pointTo('b')
  unpinned.releases.logMovedSymlink(unpinned.state)
  t.strictSame(unpinned.log, [], 'not if kids follow the symlink')
})

test('Releases: rejecting a release freezes the pool only if new kids would load its code', async (t) => {
  const site = createSite(t)
  t.strictSame(site.status(), {
    current: 'a',
    rejected: false,
    failed: false,
    frozen: false,
    thawsOnStart: false,
  })
  t.strictSame([site.reject('a'), site.log], [true, []], 'without a kid, there is nothing to log')
  t.ok(site.status().rejected)
  site.addKid(1, 'up')
  site.reject('a')
  t.match(site.log, [/^the code in a was rejected: no kids will be started/])
  site.pointTo('b')
  t.has(site.status(), { next: 'b', rejected: false })
  t.strictSame([site.reject('b'), site.status().rejected], [false, true])
  site.remove('a')
  t.ok(site.reject('b'), 'kids follow the symlink once their release is deleted')
})

/** Each row begins after a deploy of b over a. */
const rollbackCases: [string, (site: Site) => unknown, target: string, previous?: string][] = [
  ['one deploy', () => {}, 'a', 'a'],
  ['two deploys', (site) => site.deploy('c'), 'b', 'b'],
  ['more reloads of one directory', (site) => [site.deploy('b'), site.deploy('b')], 'a', 'a'],
  ['a reload, and then a deploy', (site) => [site.deploy('b'), site.deploy('c')], 'b', 'b'],
  ['a reload, and then a rollback', (site) => [site.deploy('b'), site.rollBack()], 'b', 'b'],
  [
    'a deleted release',
    (site) => site.remove('a'),
    'the previous release, a, has been deleted',
    'a',
  ],
  [
    'a failed release is skipped',
    (site) => [site.releases.markFailed(site.state, 2), site.deploy('c')],
    'a',
    'a',
  ],
  [
    'a release that was never complete is skipped',
    (site) => [setRollout(site.state), site.deploy('c')],
    'a',
    'a',
  ],
  [
    'a rollback from a failed release',
    (site) => [site.releases.markFailed(site.state, 2), site.rollBack()],
    'a has already been restored',
  ],
  [
    'a rollback that failed may be retried',
    (site) => site.releases.markFailed(site.state, 1),
    'a',
    'a',
  ],
  [
    'other code in the previous directory has failed',
    (site) => [site.deploy('a', { isUndone: true }), site.releases.markFailed(site.state, 3)],
    'the previous release, a, was rejected',
  ],
]

test('Releases: a rollback restores the last good release, or says why it cannot', async (t) => {
  t.equal(createSite(t).rollbackTarget(), 'this parent has run no other release since it started')
  const inPlace = createSite(t)
  inPlace.deploy('a')
  t.equal(inPlace.rollbackTarget(), 'the previous generation ran from the same directory, a')
  for (const [title, prepare, target, previous] of rollbackCases) {
    const site = createSite(t)
    site.deploy('b')
    prepare(site)
    t.strictSame([site.rollbackTarget(), site.status().previous], [target, previous], title)
  }
})

test('Releases: with pinRelease off, a release is restorable only while the symlink points to it', async (t) => {
  const site = createSite(t, { pinRelease: 'off' })
  t.ok(isRestorable(site.releases.releaseOf(1)))
  site.deploy('b')
  t.equal(site.rollbackTarget(), 'with pinRelease off, kids always follow current')
})

test('Releases: forgets old generations without kids, but none during a reload', async (t) => {
  const site = createSite(t)
  for (const name of ['b', 'c']) site.deploy(name)
  site.addKid(1, 'leaving', 2)
  setRollout(site.state)
  site.releases.pruneGenerations(site.state)
  t.ok(site.releases.releaseOf(1))
  site.state.rollout = undefined
  site.releases.pruneGenerations(site.state)
  t.throws(() => site.releases.releaseOf(1), /no release for generation 1/)
  t.ok(site.releases.releaseOf(2) && site.releases.releaseOf(3))
})

test('rollback: goes one release back, if an empty pool has followed the symlink before the reload', async (t) => {
  const site = createSite(t, onDemand)
  for (const [name, previous] of ['ba', 'cb']) {
    site.pointTo(name as string)
    t.equal(site.directoryForKid(), name)
    t.equal(site.rollbackTarget(), previous, 'before the reload')
    site.deploy(name as string)
    t.equal(site.rollbackTarget(), previous, 'after it')
  }
})
