/**
 * Checks the catalog of log events against the source. `EventLogger` makes the type checker demand
 * an event, but `kid.log` and `server.log` are public, and so are plain pino loggers.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import ts from 'typescript'
import { logEvents } from '../../src/common/log-events.js'
import { readLogEvents } from '../docs-generator/log-events.js'

const src = fileURLToPath(new URL('../../src', import.meta.url))
const sourceByPath = new Map(
  readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && path !== 'common/log-events.ts')
    .map((path) => [path, readFileSync(join(src, path), 'utf8')]),
)

/** Such as `kid.log.warn` or `logger[level]`. */
const logMethodPattern = /\blog(ger)?(\.(trace|debug|info|warn|error|fatal)|\[\w+\])$/

/** Returns the calls of a logger whose first argument names no event of the catalog. */
function findCallsWithoutEvent(text: string): string[] {
  if (!/\blog(ger)?[.[]/.test(text)) return []
  const calls: string[] = []
  const visit = (node: ts.Node): void => {
    const isLogCall = ts.isCallExpression(node) && logMethodPattern.test(node.expression.getText())
    if (isLogCall && !hasKnownEvent(node.arguments[0])) calls.push(node.getText())
    ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile('', text, ts.ScriptTarget.Latest, true))
  return calls
}

/** A variable is accepted: its type is for the type checker to verify. */
function hasKnownEvent(fields: ts.Expression | undefined): boolean {
  if (fields === undefined || !ts.isObjectLiteralExpression(fields)) return false
  const event = fields.properties.find(({ name }) => name?.getText() === 'event')
  if (event === undefined) return false
  if (!ts.isPropertyAssignment(event)) return true
  return logEvents.some((name) => event.initializer.getText() === `'${name}'`)
}

test('log events: each name is unique, has the form subject.what_happened, and is used', async (t) => {
  const source = [...sourceByPath.values()].join('\n')
  t.equal(new Set(logEvents).size, logEvents.length)
  t.strictSame(
    logEvents.filter((name) => !/^(preforkd\.)?[a-z_]+\.[a-z_]+$/.test(name)),
    [],
  )
  t.strictSame(
    logEvents.filter((name) => !source.includes(`'${name}'`)),
    [],
  )
})

test('log events: the catalog has the level of each call that names both', async (t) => {
  const levelsByEvent = new Map(readLogEvents().map(({ name, levels }) => [name, levels]))
  const source = [...sourceByPath.values()].join('\n')
  const calls = [...source.matchAll(/\.(trace|debug|info|warn|error)\(\s*\{\s*event: '(.+?)'/g)]
  t.ok(calls.length > 100, `${calls.length} calls`)
  t.strictSame(
    calls.flatMap(([call, level = '', event = '']) =>
      levelsByEvent.get(event)?.includes(level) ? [] : [call],
    ),
    [],
  )
})

test('log events: each call of a logger in the source names an event of the catalog', async (t) => {
  const calls = [...sourceByPath].flatMap(([path, text]) =>
    findCallsWithoutEvent(text).map((call) => `${path}: ${call}`),
  )
  // This one forwards a `LogLine`, whose type demands an event.
  t.strictSame(calls, ['parent/reporting/reporter.ts: this.logger[level](fields, text)'])
})

test('log events: the check of the source finds a missing or misspelled event', async (t) => {
  for (const [call, isValid] of [
    ["kid.log.warn('text')", false],
    ["kid.log[level]({ err }, 'text')", false],
    ["this.#log.info({ event: 'kid.kiled' }, 'text')", false],
    ["this.#log.info({ event: 'kid.killed' }, 'text')", true],
    ["logger.error({ event, err }, 'text')", true],
  ] as const) {
    t.strictSame(findCallsWithoutEvent(call), isValid ? [] : [call], call)
  }
})
