/**
 * Tests that everything built for an earlier release still works: embedding programs, scripts,
 * monitors, and kids in any language.
 */

import { execFileSync } from 'node:child_process'
import { test } from 'tap'
import { selectCases } from '../../../src/tools/conform/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import {
  buildRelease,
  currentCheckout,
  firstRelease,
  nameRelease,
  releases,
  sampleReleases,
  skipWithoutHistory,
} from './releases.js'
import { listPublicSurface } from './surface/all.js'
import { declarationsOfBuild } from './surface/declarations.js'
import { listLogLines, listStrings } from './surface/log-lines.js'
import { findTypeChanges } from './surface/type-changes.js'

useRealTimeScale()

/** The intentional removals, by reason. CHANGELOG.md has a step for each that needs action. */
const intentionalRemovals: Readonly<Record<string, readonly string[]>> = {
  'with the option preload, each kid loads the handler itself': [
    'log line: copies of the process that has loaded the handler crash:',
    'log line: kids cannot be copies of one process:',
    'log line: random bytes drawn at ... are the same in all kids:',
    'log line: the handler is loaded:',
    'log line: the process that kids are copies of ended:',
  ],
  'these lines are the same, but the program fills in which file it is': [
    'log line: goes on with the old access log:',
    'log line: goes on with the old log file:',
    'log line: reopened access log ...',
    'log line: reopened log file ...',
  ],
  'this line is the same, but a function fills in the word for kids': [
    'log line: memory allows no more than ... kids:',
  ],
  'it still stands alone, and may have a path too': ['flag preforkd --watch'],
  'the kids of a program are a cluster, so they have messages unless that is off': [
    'default of app: messages "off"',
  ],
  'it is taken without overload "abrupt" too': [
    'option of much more: overloadReply "text" is "text"',
  ],
  'it is taken without proxyProtocol too': [
    'option of much more: trustedProxies "10.0.0.0/8" is ["10.0.0.0/8"]',
  ],
}
const removedNames = new Set(Object.values(intentionalRemovals).flat())

/** What ed51a5a had already changed since the first release, by reason. */
const changesAfterFirstRelease: Readonly<Record<string, RegExp>> = {
  'these moved into options.serves, and their copies are neither enumerable nor typed':
    /^((option|default) of [\w ]+: |preforkd: Options\.)(handler|program|kid|server|protocol) /,
  'these lines include options.serves now': /^option of \w+: (kids|on[A-Z]\w+) /,
  'the default was 127.0.0.1:8000 alone': /^default of \w+: listen /,
  'only the CLI called these, for an upgrade': /\.(bequest|handOver) is missing$/,
  'a kid that is gone is not in the status': /\.state = "gone" is missing$/,
  'a Socket is a Duplex': /: Upgrade\(socket\) was Duplex, and is Socket$/,
  'it varied between 1 and 3': /^exit code if a kid stops the server: 3$/,
}

function hasChangedAfterFirstRelease(commit: string, line: string): boolean {
  const patterns = Object.values(changesAfterFirstRelease)
  return commit === firstRelease && patterns.some((pattern) => pattern.test(line))
}

test('compatibility: the public surface of every release still exists, except for intentional removals', {
  skip: skipWithoutHistory,
}, async (t) => {
  const surfaces = new Map<string, string[]>()
  for (const commit of sampleReleases(releases)) {
    const folder = buildRelease(commit)
    const lines = [...(await listPublicSurface(t, folder)), ...listLogLines(folder)]
    t.ok(
      lines.length > (commit === firstRelease ? 600 : 1_500),
      `${nameRelease(commit)} offers ${lines.length} things`,
    )
    surfaces.set(
      nameRelease(commit),
      lines.filter((line) => !removedNames.has(line) && !hasChangedAfterFirstRelease(commit, line)),
    )
  }
  // Compare with all strings, because a message may be built in one place and logged in another.
  const currentSurface = new Set([
    ...(await listPublicSurface(t, currentCheckout, [...surfaces.values()].flat())),
    ...listStrings(currentCheckout),
  ])
  for (const [release, lines] of surfaces) {
    const missingLines = lines.filter((line) => !currentSurface.has(line))
    t.same(missingLines, [], `nothing from the surface of ${release} is missing`)
  }
  const reappearedNames = [...removedNames].filter((line) => currentSurface.has(line))
  t.same(reappearedNames, [], 'every intentional removal is still removed')
})

/** The intentional changes of types, by reason. */
const intentionalTypeChanges: Readonly<Record<string, RegExp>> = {
  'only the kid called it, before the handler had the connection': /\.beginsWith is missing$/,
  'it was a class, but only its type was exported': /^preforkd: Preforker is missing$/,
  'only preforkd calls these constructors': /: (Service|RequestInput)\(\w+\) is /,
  'these options take more values now': /[oO]ptions\.(waitForWork|reloadStep) was /,
}

test('compatibility: the types of every release still exist, except for intentional changes', {
  skip: skipWithoutHistory,
}, async (t) => {
  const currentTypes = declarationsOfBuild(t, currentCheckout)
  const isIntentional = (change: string) =>
    Object.values(intentionalTypeChanges).some((pattern) => pattern.test(change))
  for (const commit of sampleReleases(releases)) {
    const changes = findTypeChanges(declarationsOfBuild(t, buildRelease(commit)), currentTypes)
    t.same(
      changes.filter(
        (change) => !isIntentional(change) && !hasChangedAfterFirstRelease(commit, change),
      ),
      [],
      `the types of ${nameRelease(commit)}`,
    )
  }
})

test('compatibility: conform --only accepts every title of every release', {
  skip: skipWithoutHistory,
}, async (t) => {
  for (const commit of releases) {
    const args = ['grep', '-hE', "^ +title: '", commit, '--', 'src/*conform*']
    const source = execFileSync('git', args, { cwd: currentCheckout, encoding: 'utf8' })
    const titles = [...source.matchAll(/'(.+)'/g)].map(([, title = '']) => title)
    t.ok(titles.length > 25, `${nameRelease(commit)} has ${titles.length} titles`)
    t.same(
      titles.filter((title) => selectCases(title).length === 0),
      [],
    )
  }
})
