/** Tests the results of reloads, canaries and rollbacks, with fake kids and a fake clock. */

import { mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { type Test, test } from 'tap'
import { KidError } from '../../../../src/common/errors.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import { Deferred } from '../../../../src/parent/kids/deferred.js'
import type { ParentFeature } from '../../../../src/parent/loop/features.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { responseCounts } from '../../core/rollouts.js'
import {
  comesUp,
  crashes,
  createFakeServer,
  type FakeServer,
  hangs,
  outcomeOf,
  settle,
} from './fake-server.js'

/** Starts a server through a symlink to the release a. */
async function startSite(t: Test, options: PreforkerOptions = {}, hook: ParentFeature = {}) {
  const root = shortTempDirectory(t)
  const pointTo = (name: string) => {
    mkdirSync(`${root}/${name}`, { recursive: true })
    rmSync(`${root}/current`, { force: true })
    symlinkSync(name, `${root}/current`)
  }
  pointTo('a')
  const fake = createFakeServer(t, { handler: `${root}/current/h.js`, ...options }, { hook })
  await fake.start()
  const shorten = (text = '') => text.replaceAll(`${root}/`, '')
  return Object.assign(fake, {
    root,
    pointTo,
    shorten,
    /** The release of the newest kid. */
    newestRelease: () => shorten(fake.kids.at(-1)?.spec.release.directory),
  })
}

/** Reports traffic in which the newest generation fails every request, and the old one none. */
async function failRequests({ parent, advance }: FakeServer): Promise<void> {
  await settle()
  const candidate = responseCounts(99, 99)
  const old = responseCounts(99)
  const generation = parent.state.generations.last
  parent.dispatch({
    type: 'responses',
    generation,
    candidate,
    old,
    baselineFailureRate: 0,
    failingPath: '',
    busiestOldKid: 1,
  })
  await advance(1)
}

const evidence = '99 of 99 requests failed (old release: 0 of 99)'

test('reload: waits until the features are prepared, then applies the options and a queued resize', async (t) => {
  const prepared = new Deferred()
  const site = await startSite(t, {}, { prepareChange: () => prepared.promise })
  const { server } = site
  const reloaded = server.reload({ ...site.options, stopTimeout: 1_234 })
  server.resize(1)
  t.strictSame(await Promise.all([reloaded, server.prepareUpgrade()].map(outcomeOf)), [
    'pending',
    'pending',
  ])
  t.strictSame([server.state, site.kids.length], ['reloading', 1])
  site.newKid = hangs
  prepared.settle()
  t.equal(await outcomeOf(reloaded), 'pending')
  t.has(server.options, { stopTimeout: 1_234 })
  t.equal(site.parent.state.settings.maxKids, 2)
  site.newKid = comesUp
  for (const kid of site.kids.slice(1)) comesUp(kid)
  t.equal(await outcomeOf(reloaded), 'resolved')
  t.strictSame(site.calls, ['reloaded true'])
})

/** Requests these reloads at once, and waits for them. */
async function reloadAll(
  { server, advance }: FakeServer,
  ...all: (PreforkerOptions | undefined)[]
): Promise<void> {
  const outcome = Promise.all(all.map((options) => server.reload(options, { force: true })))
  while ((await outcomeOf(outcome)) === 'pending') await advance(500)
  await outcome
}

test('reload: options that name nothing to serve are merged, and complete ones replace', async (t) => {
  const site = await startSite(t, { stopTimeout: 4_000, hangTimeout: 'off' })
  const { server, options } = site
  const { serves } = server.options
  await reloadAll(site, { kids: 3 })
  t.has(server.options, { serves, maxKids: 3, stopTimeout: 4_000, hangTimeout: undefined })
  await reloadAll(site, { stopTimeout: 6_000 })
  t.has(server.options, { maxKids: 3, leaveTimeout: 6_000 }, 'a derived default follows')
  await reloadAll(site, { stopTimeout: undefined, hangTimeout: undefined })
  t.has(server.options, { maxKids: 3, stopTimeout: 30_000, hangTimeout: 30_000 })
  await reloadAll(site, options)
  t.has(server.options, { maxKids: 1, stopTimeout: 4_000 })
})

test('reload: merged options that are invalid or conflict are refused, and leave no trace', async (t) => {
  const site = await startSite(t)
  const { server } = site
  await t.rejects(server.reload({ kids: 0 }), /kids must be/)
  await t.rejects(server.reload({ kidz: 3 } as never), /unknown option "kidz"/)
  await t.rejects(server.reload(null as never), /options must be an object/)
  await t.rejects(server.reload({ name: 'other' }), /a reload cannot change name/)
  await t.rejects(server.reload({ maxKids: 4 }), /cannot be combined.*set it to undefined$/)
  await reloadAll(site, { slots: 2 })
  t.has(server.options, { fixed: true, maxKids: 1, slots: 2 })
  await reloadAll(site, { kids: undefined, maxKids: 4 })
  t.has(server.options, { fixed: false, maxKids: 4, slots: 2 })
})

test('reload: coalesced reloads lose none of their options', async (t) => {
  const site = await startSite(t)
  const { server, options } = site
  await reloadAll(site, { kids: 2 }, { slots: 3 }, { stopTimeout: 4_000 }, undefined)
  t.has(server.options, { maxKids: 2, slots: 3, stopTimeout: 4_000 })
  await reloadAll(site, undefined, { stopTimeout: 5_000 }, { ...options, slots: 4 }, { kids: 3 })
  t.has(server.options, { maxKids: 3, slots: 4, stopTimeout: 30_000 })
})

test('reload: warns about the options that need a restart, however they were given', async (t) => {
  const site = await startSite(t)
  const complete = { ...site.options, backlog: 77 }
  const warningsOf = async (...all: (PreforkerOptions | undefined)[]) => {
    await reloadAll(site, ...all)
    return site.lines.splice(0).filter((line) => line.startsWith('warn'))
  }
  for (const all of [[complete], [{ backlog: 77 }], [undefined, complete, undefined]]) {
    t.strictSame(await warningsOf(...all), [
      'warn: a reload does not change backlog: that requires a stop and a start',
    ])
    t.strictSame(await warningsOf(site.options), [])
  }
})

test("reload: applies logLevel to the parent's own log", async (t) => {
  const site = await startSite(t, { log: undefined, logLevel: 'fatal' })
  await reloadAll(site, { logLevel: 'error' })
  t.equal(site.server.log.level, 'error')
})

test('reload: a queued canary runs for the reloads that are coalesced with it', async (t) => {
  for (const mode of [undefined, { force: false }, { canary: '600s' }] as const) {
    for (const isComplete of [false, true]) {
      await t.test(JSON.stringify({ mode, isComplete }), async (t) => {
        const { server, options } = await startSite(t)
        const reloads = Promise.all([
          server.reload(),
          server.reload({ slots: 3 }, { canary: '10m' }),
          server.reload(isComplete ? options : undefined, mode),
        ])
        t.equal(await outcomeOf(reloads), 'pending')
        t.equal(server.status().canary?.durationMs, 600_000)
        t.equal(await outcomeOf(Promise.all([server.promote(), reloads])), 'resolved')
      })
    }
  }
})

test('reload: a queued canary is rejected, with its options, if a later reload rules it out', async (t) => {
  const { server, advance } = await startSite(t, { slots: 2 })
  for (const mode of [{ force: true }, { canary: 'off' }, { canary: '1s' }] as const) {
    void server.reload()
    const canary = server.reload({ slots: 3 }, { canary: '10m' })
    const later = server.reload(undefined, mode)
    t.match(await outcomeOf(canary), /^the canary did not run, because a later reload/)
    while ((await outcomeOf(later)) === 'pending') await advance(500)
    t.strictSame([await outcomeOf(later), server.options.slots], ['resolved', 2])
  }
})

test('reload: is aborted if the server is parked, even while features are still preparing', async (t) => {
  const prepared = new Deferred()
  const { server, kids, calls } = await startSite(t, {}, { prepareChange: () => prepared.promise })
  const reloaded = server.reload()
  server.park()
  t.equal(await outcomeOf(reloaded), 'the server was parked in the meantime')
  prepared.settle()
  await settle()
  t.strictSame([server.state, kids.length], ['parked', 1])
  t.strictSame(calls, ['reloaded false', 'reloaded false'], 'also what was prepared too late')
})

test('reload: is refused for a bad request, for code that is known to be broken, and after a stop', async (t) => {
  let checkError: Error | undefined
  const checkOptions = () => {
    if (checkError !== undefined) throw checkError
    return []
  }
  const { server, options, calls } = await startSite(t, {}, { checkOptions })
  await t.rejects(server.reload(undefined, { force: true, canary: '1m' }), /cannot be combined/)
  await t.rejects(server.reload({ ...options, name: 'other' }), /a reload cannot change name/)
  const command = {
    ...options,
    handler: undefined,
    slots: undefined,
    server: 's $(preforkd.sockets.x)',
  }
  await t.rejects(server.reload(command), /but the listeners are named/)
  await t.rejects(server.promote(), /nothing to promote/)
  for (const error of [new Error('an option'), new KidError('the code')]) {
    checkError = error
    await t.rejects(server.reload(), error)
    const isBroken = error instanceof KidError
    t.strictSame(
      [server.status().release?.frozen, calls],
      [isBroken, isBroken ? ['event reloadFailed'] : []],
    )
  }
  await server.stop()
  await t.rejects(server.reload(), /only a running server can be reloaded/)
})

test("reload: a failure quotes the kid's last error, and freezes the pool only if the new code ran", async (t) => {
  const site = await startSite(t)
  const { server } = site
  site.newKid = (kid) => kid.exit({ spawnError: new Error('no fds') })
  await t.rejects(server.reload(), /could not be spawned: no fds; generation 1 keeps serving$/)
  t.notOk(server.status().release?.frozen)
  await site.advance(2_000)
  site.newKid = crashes
  t.equal(
    await outcomeOf(server.reload()),
    'reload failed: Error: no db; generation 1 keeps serving',
  )
  t.ok(server.status().release?.frozen)
  t.strictSame(site.calls.slice(2), ['reloaded false', 'event reloadFailed'])
})

test('reload: a failure is explained by the kid that caused it, not by one killed after it', async (t) => {
  const site = await startSite(t, { kids: 2, reloadStep: 2 })
  site.newKid = hangs
  const reloaded = site.server.reload()
  t.strictSame([await outcomeOf(reloaded), site.kids.length], ['pending', 4])
  crashes(site.kid(3))
  t.equal(await outcomeOf(reloaded), 'reload failed: Error: no db; generation 1 keeps serving')
})

test('reload: a failure blames readyTimeout if that was the cause', async (t) => {
  const site = await startSite(t, { readyTimeout: 400 })
  site.newKid = hangs
  const reloaded = site.server.reload()
  t.equal(await outcomeOf(reloaded), 'pending')
  await site.advance(400)
  t.match(await outcomeOf(reloaded), /^reload failed: kid 2 did not start within readyTimeout/)
})

test('reload: an app that a queued reload displaces is not blamed on readyTimeout', async (t) => {
  const site = await startSite(t, { handler: undefined, app: '/a.js', single: 'off' })
  site.newKid = hangs
  const messageOf = (reload: Promise<unknown>) => reload.catch((error: Error) => error.message)
  const displaced = messageOf(site.server.reload())
  await site.advance(20_000)
  t.equal(await outcomeOf(displaced), 'pending')
  const queued = messageOf(site.server.reload({ readyTimeout: 400 }))
  await site.advance(5_000)
  t.match(
    await displaced,
    /^reload failed: kid 2 was still starting when another reload, a rollback or an upgrade displaced it; /,
  )
  t.match(await queued, 'did not start within readyTimeout (400 ms)')
})

test('reload: with a handler, an error says which omitted option it has dropped', async (t) => {
  const { server, options } = await startSite(t, { name: 'shop' })
  const hint = 'a reload() that names what to serve replaces all options, so pass'
  const { name, listen, ...rest } = options
  t.match(await outcomeOf(server.reload({ ...rest, listen })), `; ${hint} name too`)
  t.match(await outcomeOf(server.reload({ ...rest, name })), `; ${hint} listen too`)
  for (const config of [{ ...options, name: 'b' }, { ...rest, slots: -1 }, { name: undefined }])
    t.notMatch(await outcomeOf(server.reload(config)), /pending|resolved|replaces all/)
})

test('reload: names ctl upgrade only if the server can be upgraded', async (t) => {
  const { server } = await startSite(t)
  for (const [canUpgrade, remedy] of [
    [true, 'preforkd ctl upgrade, or a stop and a start'],
    [false, 'a stop and a start'],
  ] as const) {
    server.service = { canUpgrade: () => canUpgrade } as never
    t.match(await outcomeOf(server.reload({ name: 'b' })), `"b": that requires ${remedy}`)
  }
})

test('reload: the error of a failed one mentions it if no kid is left to serve', async (t) => {
  const site = await startSite(t, { reloadStep: 0 })
  site.newKid = crashes
  const reloaded = site.server.reload()
  await outcomeOf(reloaded)
  await site.advance(2_000)
  t.match(await outcomeOf(reloaded), /; no kid is serving, and clients are waiting/)
})

for (const [pinRelease, expected] of [
  ['on', /; the old release, a, is being started again$/],
  ['off', /; no kid is serving, and clients are waiting/],
] as const) {
  test(`reload: with pinRelease ${pinRelease}, a failure of one copy says what starts next`, async (t) => {
    const site = await startSite(t, { reloadStep: 0, pinRelease })
    site.pointTo('b')
    site.newKid = crashes
    const reloaded = site.server.reload()
    await outcomeOf(reloaded)
    await site.advance(2_000)
    t.match(site.shorten(await outcomeOf(reloaded)), expected)
  })
}

for (const [deploy, staysRejected] of [
  ['a', false],
  ['b', true],
] as const) {
  test(`reload: after ${deploy} has failed to start, a kid that starts from a leaves rejected ${staysRejected}`, async (t) => {
    const site = await startSite(t, { reloadStep: 0 })
    site.pointTo(deploy)
    site.newKid = crashes
    await outcomeOf(site.server.reload())
    await site.advance(2_000)
    t.has(site.server.status().release, { rejected: true, failed: false })
    site.newKid = comesUp
    await site.advance(10_000)
    t.has(site.server.status(), { states: { idle: 1 }, release: { rejected: staysRejected } })
  })
}

test('handover: queued and later changes are refused with the advice to repeat them', async (t) => {
  const { server, lines } = await startSite(t)
  const { changeQueue } = server.reloads
  void changeQueue.enqueue('upgrade', () => new Deferred().promise)
  const queued = [server.reload(), changeQueue.enqueue('upgrade', async () => {})]
  void server.handOverListeners()
  const later = [server.reload(), server.rollback(), changeQueue.enqueue('upgrade', async () => {})]
  const messages = await Promise.all([...queued, ...later].map((change) => outcomeOf(change)))
  t.strictSame(
    messages.map((text) => /^this (\w+) did not run, .* repeat the command$/.exec(text)?.[1]),
    ['reload', 'upgrade', 'reload', 'rollback', 'upgrade'],
  )
  t.equal(lines.filter((line) => /^warn: this \w+ did not run/.test(line)).length, 5)
})

test('rollback: restores the previous release, and warns that the symlink still points elsewhere', async (t) => {
  const site = await startSite(t)
  const { server } = site
  site.pointTo('b')
  await site.advance(1_000)
  t.match(site.shorten(site.lines[0]), /^info: current now points to b/)
  await server.reload()
  t.equal(site.newestRelease(), 'b')
  const { message } = await server.rollback()
  t.equal(site.newestRelease(), 'a')
  t.equal(
    site.shorten(message),
    'rolled back to a; current was not changed and still points to b, which the next reload, upgrade or restart deploys',
  )
  t.equal(server.state, 'running')
})

test('rollback: resolves without starting kids if the reload that it waited for has failed', async (t) => {
  const site = await startSite(t)
  site.pointTo('b')
  site.newKid = hangs
  const reloaded = outcomeOf(site.server.reload()).then(() => crashes(site.kid(2)))
  const rolledBack = site.server.rollback()
  await reloaded
  t.strictSame([await outcomeOf(rolledBack), site.kids.length], ['resolved', 2])
})

test('restartKids: restarts the current release, and follows the symlink only if that is deleted', async (t) => {
  const site = await startSite(t)
  site.pointTo('b')
  await site.server.reloads.restartKids()
  t.strictSame([site.kids.length, site.newestRelease(), site.server.state], [2, 'a', 'running'])
  rmSync(`${site.root}/a`, { recursive: true })
  await site.server.reloads.restartKids()
  t.strictSame([site.kids.length, site.newestRelease(), site.server.state], [3, 'b', 'running'])
})

async function startCanary(t: Test, options: PreforkerOptions = {}) {
  const site = await startSite(t, options)
  site.pointTo('b')
  const reloaded = site.server.reload(undefined, { canary: '10m' })
  t.strictSame([await outcomeOf(reloaded), site.server.state], ['pending', 'canary'])
  return { site, server: site.server, reloaded }
}

test('canary: promote() switches to the new release and resolves the pending reload', async (t) => {
  const { server, reloaded } = await startCanary(t)
  await server.promote()
  t.match(server.status().release?.current, /\/b$/)
  t.equal(await outcomeOf(reloaded), 'resolved')
})

test('canary: a rollback ends it, and marks its release as rejected', async (t) => {
  const { site, server, reloaded } = await startCanary(t)
  t.match(site.shorten((await server.rollback()).message), /^ended the canary, and kept a; /)
  t.equal(
    await outcomeOf(reloaded),
    'the canary of generation 2 has ended, because a rollback was requested',
  )
  t.strictSame(
    [site.calls, server.status().release?.rejected],
    [['reloaded false', 'event reloadFailed'], true],
  )
})

test('canary: a stop ends it at once, without reporting a failed reload', async (t) => {
  const { site, server, reloaded } = await startCanary(t, { stopDelay: 60_000 })
  void server.stop()
  t.match(await outcomeOf(reloaded), /because the server is stopping$/)
  t.strictSame(site.calls, ['reloaded false'])
})

test("canary: failing requests fail the reload, with the canary's last error", async (t) => {
  const { site, server, reloaded } = await startCanary(t)
  for (const [index, { output }] of site.kids.entries()) {
    output.lastError = { kind: 'error', message: `of kid ${index + 1}`, readAt: 0 }
  }
  await failRequests(site)
  t.equal(
    site.shorten(await outcomeOf(reloaded)),
    `reload failed: b failed the check, because ${evidence}; last error: of kid 2; generation 1 keeps serving; to deploy it anyway, use preforkd reload --force`,
  )
  t.strictSame(
    [site.calls, server.status().release?.rejected],
    [['reloaded false', 'event reloadFailed'], true],
  )
})

test("canary: repeated crashes fail the reload, with the last kid's exit and error", async (t) => {
  const { site, reloaded } = await startCanary(t)
  while (site.server.state === 'canary' && site.kids.length < 10) {
    site.kids.at(-1)?.exit({ code: 3 }, 'Error: boom')
    await site.advance(1_000)
  }
  t.match(
    await outcomeOf(reloaded),
    /new kids crashed .*; kid \d ended with exit code 3; last error: Error: boom; /,
  )
})

for (const [reloadStep, release, result] of [
  ['all', 'a', 'rolled back to a; current was not changed'],
  [
    0,
    'b',
    'generation 2 keeps serving: there is no automatic rollback when the old kids exit first',
  ],
] as const) {
  test(`reload check: with reloadStep ${reloadStep}, a failing release leaves ${release} serving`, async (t) => {
    const site = await startSite(t, { reloadStep })
    site.pointTo('b')
    site.parent.dispatch({ type: 'traffic', lastAt: site.clock.now, responses: 99 })
    const reloaded = site.server.reload()
    t.equal(await outcomeOf(reloaded), 'pending')
    // With 'all', each switch gives the old kids a second to close their connections.
    await site.advance(1_000)
    await failRequests(site)
    await site.advance(1_000)
    t.match(
      site.shorten(await outcomeOf(reloaded)),
      `reload failed: b failed the check, because ${evidence}; ${result}`,
    )
    t.strictSame([site.newestRelease(), site.calls[0]], [release, 'reloaded true'])
    t.equal(site.server.status().release?.rejected, release === 'a')
    t.equal(site.server.status().release?.failed, release === 'b')
  })
}

for (const [options, expected] of [
  [{ reloadCheck: 'on' }, /; generation 1 keeps serving/],
  [{ reloadCheck: 'off' }, /; generation 1 keeps serving/],
  [{ reloadStep: 0 }, /; the old release, .*a, is being started again/],
] as const) {
  test(`reload: the error of one that fails between recycled kids, with ${JSON.stringify(options)}`, async (t) => {
    const site = await startSite(t, { maxAge: '1h', ...options })
    const { parent } = site
    site.newKid = hangs
    parent.dispatch({ type: 'traffic', lastAt: performance.now(), responses: 99 })
    site.kids[0]?.exit({ code: 0 })
    await site.advance(100)
    site.pointTo('b')
    site.newKid = crashes
    const reloaded = site.server.reload()
    await outcomeOf(reloaded)
    await site.advance(2_000)
    t.match(await outcomeOf(reloaded), expected)
  })
}

/** Reports traffic in which the newest generation gives `count` good responses, until a verdict. */
async function answerRequests(site: FakeServer, count: number): Promise<void> {
  await settle()
  site.parent.dispatch({
    type: 'responses',
    generation: site.parent.state.generations.last,
    candidate: responseCounts(count),
    old: responseCounts(99),
    baselineFailureRate: 0,
    failingPath: '',
    busiestOldKid: 1,
  })
  await site.advance(35_000)
}

/** Starts a site that has just had a request, and points its symlink to the release b. */
async function startBusySite(t: Test, options: PreforkerOptions = {}) {
  const site = await startSite(t, options)
  Object.assign(site.parent.state.traffic, { lastAt: site.clock.now, responses: 99 })
  site.pointTo('b')
  return site
}

test('reload: resolves with the generation and the verdict, for each coalesced caller', async (t) => {
  const site = await startBusySite(t)
  const checked = site.server.reload()
  await answerRequests(site, 99)
  t.strictSame(await checked, {
    generation: 2,
    passed: true,
    summary: `${site.root}/b passed the check: 0 of 99 requests failed (old release: 0 of 99)`,
  })
  const results = Promise.all([1, 2, 3].map(() => site.server.reload()))
  await site.advance(2_000)
  t.match(
    await results,
    [3, 4, 4].map((generation) => ({ generation, passed: false })),
  )
})

test('strict reload: deploys a release that has passed, even with reloadCheck off', async (t) => {
  const site = await startBusySite(t, { reloadCheck: 'off' })
  const reloaded = site.server.reload({}, { strict: true })
  await answerRequests(site, 99)
  t.has(await reloaded, { generation: 2, passed: true })
})

test('strict reload: without traffic, starts no kid, and no later kid loads code that is overwritten', async (t) => {
  const site = await startSite(t)
  t.match(
    await outcomeOf(site.server.reload({ stopTimeout: 1_234 }, { strict: true })),
    /^reload failed: .*a was not checked: .* no request .*; generation 1 keeps serving; a strict/,
  )
  t.strictSame([site.kids.length, site.server.status().release?.frozen], [1, true])
  t.strictSame([site.server.state, site.server.options.stopTimeout], ['running', 30_000])
  t.strictSame(site.calls, ['reloaded false', 'event reloadFailed'])
  await reloadAll(site, {})
  t.equal(site.server.status().release?.frozen, false, 'a plain reload deploys it')
})

for (const [options, serving, expected] of [
  [{}, 'a', /^reload failed: b was not checked: only 2 good .*; generation 1 keeps serving; /],
  [{ reloadStep: 'all' }, 'a', /^reload failed: b was not checked: .*; rolled back to a/],
  [{ reloadStep: 0 }, 'b', /^the strict reload failed, but generation 2 is serving: b was not /],
] as const) {
  test(`strict reload: with too few requests and ${JSON.stringify(options)}, ${serving} serves`, async (t) => {
    const site = await startBusySite(t, options)
    const outcome = site.server.reload({}, { strict: true }).catch((error) => error.message)
    await answerRequests(site, 2)
    t.match(site.shorten(await outcome), expected)
    t.equal(site.shorten(site.server.status().release?.current), serving)
  })
}

test('strict reload: fails if a forced reload that it is coalesced with deploys unchecked', async (t) => {
  const site = await startSite(t)
  const modes = [{}, { strict: true }, { force: true }]
  const outcomes = modes.map((mode) => site.server.reload({}, mode).catch((error) => error.message))
  await site.advance(2_000)
  t.match(await Promise.all(outcomes), [
    { generation: 2 },
    /^the strict reload failed/,
    { generation: 3 },
  ])
})

test('strict reload: is refused with force, and without clients', async (t) => {
  const { server } = await startSite(t, { handler: undefined, app: '/a.js', listen: 'off' })
  await t.rejects(server.reload({}, { strict: true, force: true }), /force and strict cannot be/)
  await t.rejects(server.reload({}, { strict: true }), /^strict is not possible: with listen "off"/)
})

test('reload: a failure says that nobody serves if the last kid was recycled into overwritten code', async (t) => {
  const site = await startSite(t, { maxConnections: 1 })
  site.newKid = hangs
  const reloaded = site.server.reload()
  await settle()
  site.kid(1).send('leaving')
  site.kid(1).exit({ code: 0 })
  await settle()
  crashes(site.kid(2))
  t.match(await outcomeOf(reloaded), /; no kid is serving/)
})
