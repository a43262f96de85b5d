/**
 * Generates the metrics of docs/reference/admin.md from the `Metric` rows in the source. No single
 * server exports them all, so it reads the rows as text.
 */

import { markdownList } from './markdown.js'
import { readSources } from './pages.js'

/** The start of a row, and its name, its help text (or the variable `help`) and its value. */
const rowPattern = /\[\s*'(?:gauge|counter|histogram)',\s*'(\w+)',\s*(?:'(.+?)'|help),\s*(.*)/g

/** The label of a row's value, which is a call of `seriesBy...` or a constant that leads to one. */
function labelOf(value: string, source: string): string | undefined {
  const [name = ''] = /^\w*/.exec(value) ?? []
  const definition = new RegExp(`const ${name} = (?:.*=>\\s*)?(seriesBy.*\\s*.*)`).exec(source)
  const call = definition?.[1] ?? value
  return call.startsWith('seriesByKid') ? 'index' : /^seriesByLabel\(\s*'(\w+)'/.exec(call)?.[1]
}

function metricsIn(source: string): { name: string; item: string }[] {
  const rows = [...source.matchAll(rowPattern)]
  return rows.map(({ 1: name = '', 2: literalHelp, 3: value = '', index }) => {
    const helpVariables = [...source.slice(0, index).matchAll(/const help = '(.+)'/g)]
    const help = literalHelp ?? helpVariables.at(-1)?.[1]
    if (help === undefined) throw new Error(`the help text of the metric ${name} was not found`)
    const label = labelOf(value, source)
    return { name, item: `\`${name}${label === undefined ? '' : `{${label}}`}\`: ${help}` }
  })
}

export function metricsDoc(): string {
  const sources = readSources('src').filter((source) => source.includes('/metric-rows.js'))
  const metrics = sources.flatMap(metricsIn).sort((a, b) => (a.name < b.name ? -1 : 1))
  return markdownList(metrics.map(({ item }) => item))
}
