/** Updates the page's elements in place, which keeps the layout and the user's selection. */

import { formatRounded } from '../../../common/format.js'
import type { StatusLine } from '../report/status-lines.js'

export type Cell = string | number | undefined

/** The class `n` aligns numbers, and `t` keeps times on one line. */
export type Column = readonly [title: string, kind?: 'n' | 't']

type Attributes = Readonly<Record<string, string | number | boolean>>

/** Rounds a figure, and separates its thousands. */
export const formatNumber = (value: number) => Number(formatRounded(value)).toLocaleString('en')

/** Finds an element of page.html. */
export const $ = (id: string) => document.getElementById(id) as HTMLElement

/** Creates an element. String children become text nodes, never markup. */
export function el(
  name: string,
  attributes: Attributes = {},
  ...children: (Node | string)[]
): HTMLElement {
  const node = document.createElement(name)
  for (const [key, value] of Object.entries(attributes)) setAttribute(node, key, value)
  node.append(...children)
  return node
}

export function svg(name: string, attributes: Attributes): SVGElement {
  const node = document.createElementNS('http://www.w3.org/2000/svg', name)
  for (const [key, value] of Object.entries(attributes)) setAttribute(node, key, value)
  return node
}

export function setText(node: Node | null | undefined, text: Cell): void {
  const value = String(text ?? '')
  if (node && node.textContent !== value) node.textContent = value
}

/** Gives each node the text at its index. */
export function setTexts(nodes: ArrayLike<Node>, texts: readonly Cell[]): void {
  for (const [at, text] of texts.entries()) setText(nodes[at], text)
}

export function setAttribute(node: Element, name: string, value: Attributes[string]): void {
  if (node.getAttribute(name) !== String(value)) node.setAttribute(name, String(value))
}

/** Adds or removes children until there is one for each item, and returns the pairs. */
export function pairChildren<Item>(
  parent: Element,
  items: readonly Item[],
  createChild: () => HTMLElement,
): [HTMLElement, Item][] {
  while (parent.children.length > items.length) parent.lastElementChild?.remove()
  while (parent.children.length < items.length) parent.append(createChild())
  return items.map((item, at) => [parent.children[at] as HTMLElement, item])
}

/** Shows lines as `preforkd status` prints them. */
export function renderLines(id: string, lines: readonly StatusLine[]): void {
  const createItem = () => el('li', {}, el('span'), el('span'))
  for (const [item, [label, text, notice = '']] of pairChildren($(id), lines, createItem)) {
    item.className = notice
    setTexts(item.children, [label, text])
  }
}

/** Content inside a closed <details> is not rendered. */
export const isCollapsed = (id: string) => $(id).closest('details')?.open === false

export function renderTable(
  id: string,
  columns: readonly Column[],
  rows: readonly Cell[][],
  emptyText = '',
): void {
  if (isCollapsed(id)) return
  const table = $(id) as HTMLTableElement
  if (rows.length === 0) {
    table.replaceChildren(el('caption', {}, emptyText))
    return
  }
  if (table.tHead?.textContent !== columns.map(([title]) => title).join('')) {
    const head = columns.map(([title, kind = '']) => el('th', { class: kind, scope: 'col' }, title))
    table.replaceChildren(el('thead', {}, el('tr', {}, ...head)), el('tbody'))
  }
  const createRow = () => el('tr', {}, ...columns.map(([, kind = '']) => el('td', { class: kind })))
  for (const [row, cells] of pairChildren(table.tBodies[0] as Element, rows, createRow))
    setTexts(row.children, cells)
}
