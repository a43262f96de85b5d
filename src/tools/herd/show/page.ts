/** The HTML building blocks of the reports of `preforkd herd` and `preforkd herd test`. */

import { type NamedPlot, renderSvg } from './plots/plot.js'
import { escapeXml, renderElement } from './plots/svg.js'
import { reportCss } from './report-style.js'

/** Renders a self-contained page. `body` is HTML. */
export function renderPage(title: string, body: readonly string[]): string {
  const head = renderElement(
    'head',
    {},
    renderElement('meta', { charset: 'utf-8' }),
    renderElement('meta', { name: 'viewport', content: 'width=device-width, initial-scale=1' }),
    renderElement('title', {}, escapeXml(title)),
    renderElement('style', {}, reportCss),
  )
  const main = renderElement('body', {}, renderElement('main', {}, ...body))
  return `<!DOCTYPE html>\n${renderElement('html', { lang: 'en' }, head, '\n', main)}\n`
}

/** Renders plain text as a paragraph. */
export function paragraph(text: string, attributes: { class?: string } = {}): string {
  return renderElement('p', attributes, escapeXml(text))
}

/** Renders the line below the heading, which says where and when the run took place. */
export function renderFacts(facts: readonly (readonly [name: string, value: string])[]): string {
  const rows = facts.map(([name, value]) =>
    renderElement(
      'div',
      {},
      renderElement('dt', {}, name),
      renderElement('dd', {}, escapeXml(value)),
    ),
  )
  return renderElement('dl', { class: 'machine' }, ...rows)
}

/** Renders plots side by side. */
export function renderPlots(plots: readonly NamedPlot[]): string {
  const figures = plots.map(([, plot]) => renderElement('figure', {}, renderSvg(plot, false)))
  return renderElement('div', { class: 'plots' }, ...figures)
}

/**
 * Renders a small table of plain text. Its first row and its first column are headings.
 * `explanations` has a line to show below each row's heading.
 */
export function renderSummaryTable(
  [titles, ...rows]: readonly (readonly string[])[],
  explanations: readonly string[] = [],
): string {
  if (titles === undefined) return ''
  const head = titles.map((title) => renderElement('th', { scope: 'col' }, escapeXml(title)))
  const body = rows.map(([name = '', ...cells], i) =>
    renderElement(
      'tr',
      {},
      renderElement(
        'th',
        { scope: 'row' },
        escapeXml(name),
        explanations[i] ? renderElement('small', {}, escapeXml(explanations[i])) : '',
      ),
      ...cells.map((cell) => renderElement('td', {}, escapeXml(cell))),
    ),
  )
  const table = renderElement(
    'table',
    {},
    renderElement('thead', {}, renderElement('tr', {}, ...head)),
    renderElement('tbody', {}, ...body),
  )
  return renderElement('div', { class: 'wide summary' }, table)
}
