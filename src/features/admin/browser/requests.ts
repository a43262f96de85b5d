/** The page's section on requests. Only HTTP and SCGI servers count them. */

import { formatDuration, formatTimestamp, pluralize } from '../../../common/format.js'
import type { Status } from './data.js'
import { $, el, pairChildren, setAttribute, setTexts } from './dom.js'

/** Lists failed and slow requests. The server reports them only with `statusFull`. */
export function renderRequests({ requests, now }: Status): void {
  const { failed = [], slow = [] } = requests ?? {}
  $('requests').hidden = failed.length + slow.length === 0
  const describeLatest = ({ at, kid, text, path }: (typeof failed | typeof slow)[number]) =>
    `at ${formatTimestamp(at, now)} by kid ${kid}${text === path ? '' : `: ${text}`}`
  const failures = failed.map((each) => [
    each.status,
    each.path,
    `${pluralize(each.count, 'time')} since ${formatTimestamp(each.since, now)}. The latest took ${formatDuration(each.lasted)}, ${describeLatest(each)}`,
  ])
  const slowest = slow.map((each) => [
    formatDuration(each.lasted),
    each.path,
    `${each.status || 'Completed'} ${describeLatest(each)}. Slow since ${formatTimestamp(each.since, now)}`,
  ])
  for (const [id, rows, emptyText] of [
    ['failed', failures, 'None.'],
    ['slow', slowest, 'None took 100 ms or more.'],
  ] as const) {
    setAttribute($(id), 'class', rows.length > 0 ? 'requests scroll' : 'requests')
    const shown = rows.length > 0 ? rows : [['', emptyText, '']]
    for (const [item, texts] of pairChildren($(id), shown, () =>
      el('li', {}, el('b'), el('span'), el('span', { class: 'note' })),
    )) {
      item.className = id === 'failed' ? 'bad' : ''
      setTexts(item.children, texts)
    }
  }
}
