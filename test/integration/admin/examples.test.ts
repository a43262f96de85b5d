/** The Prometheus, Grafana and HAProxy examples refer only to things that exist. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { ask } from '../../support/clients/admin.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'

const projectRoot = fileURLToPath(new URL('../../..', import.meta.url))
const examplesDir = `${projectRoot}examples/`

/** The labels that Prometheus adds itself, and the histogram label. */
const builtInLabels = ['instance', 'job', 'le']

/** The queries of the alerts and the dashboard, each with its legend. */
function readQueries(): string[] {
  const readExample = (file: string) => readFileSync(`${examplesDir}prometheus/${file}`, 'utf8')
  const { panels } = JSON.parse(readExample('dashboard.json')) as {
    panels: { targets: { expr: string; legendFormat: string }[] }[]
  }
  const panelTargets = panels.flatMap(({ targets }) => targets)
  const alerts = [...readExample('alerts.yml').matchAll(/^ +expr: (.*)$/gm)].map(
    ([, expr]) => expr ?? '',
  )
  return [...panelTargets.map(({ expr, legendFormat }) => `${expr} ${legendFormat}`), ...alerts]
}

/** The labels that a query groups by, filters by or displays. */
function labelsOf(query: string): string[] {
  const groupingLabels = [...query.matchAll(/ by \(([^)]*)\)/g)].flatMap(([, list = '']) =>
    list.split(', '),
  )
  const otherLabels = [...query.matchAll(/(?:\{\{|\{|,)(\w+)(?:\}\}|=)/g)].map(
    ([, name = '']) => name,
  )
  return [...groupingLabels, ...otherLabels].filter((name) => !builtInLabels.includes(name))
}

withServer(
  'examples: a server exports every metric that the alerts and the dashboard use',
  (t) => ({ ...handlerOptions('holds'), kids: 1, control: `${socketPath(t)}.control` }),
  async (t, served) => {
    const { text } = await ask(served.server.options.control as string, '/metrics')
    const knownMetrics = new Set(
      [...text.matchAll(/^(?:# TYPE )?(preforkd_\w+)/gm)].map(([, name]) => name),
    )
    for (const file of ['alerts.yml', 'dashboard.json']) {
      const contents = readFileSync(`${examplesDir}prometheus/${file}`, 'utf8')
      const names = new Set([...contents.matchAll(/\b(preforkd_\w+)/g)].map(([, name]) => name))
      t.ok(names.size > 3, file)
      t.strictSame(
        [...names].filter((name) => !knownMetrics.has(name)),
        [],
        file,
      )
    }
    const queries = readQueries()
    t.ok(queries.length > 15 && queries.flatMap(labelsOf).length > 5)
    for (const query of queries) {
      const name = /preforkd_\w+/.exec(query)?.[0] ?? 'none'
      const line = new RegExp(`^${name}\\{(.*)\\} `, 'm').exec(text)?.[1] ?? ''
      for (const label of labelsOf(query)) t.match(line, `${label}="`, query)
    }
  },
)

for (const [program, ...args] of [
  ['promtool', 'check', 'config', `${examplesDir}prometheus/prometheus.yml`],
  ['haproxy', '-c', '-f', `${examplesDir}haproxy/haproxy.cfg`],
] as const) {
  void test(`examples: ${program} accepts its configuration`, {
    skip: skipIfMissing(program),
  }, async (t) => {
    const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' })
    t.equal(status, 0, `${stdout}${stderr}`)
  })
}
