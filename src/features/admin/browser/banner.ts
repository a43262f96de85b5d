/** The page's banner: the server's health, and the lines of `preforkd status` that matter now. */

import type { Health } from '../report/health.js'
import type { StatusLine } from '../report/status-lines.js'
import { $, renderLines, setText } from './dom.js'

const titleIcons = { bad: '\u2715 ', warn: '! ', good: '' }

export function renderBanner(
  name: string,
  health: Pick<Health, 'kind' | 'title'>,
  lines: readonly StatusLine[],
): void {
  const withNotice = (kind: StatusLine[2]) => lines.filter(([, , notice]) => notice === kind)
  const kind =
    (['bad', 'warn'] as const).find(
      (each) => health.kind === each || withNotice(each).length > 0,
    ) ?? 'good'
  $('head').className = kind
  setText($('phase'), health.title)
  renderLines('troubles', [...withNotice('bad'), ...withNotice('warn'), ...withNotice('info')])
  document.title = `${titleIcons[kind]}${name || 'preforkd'}: ${health.title.split(':')[0]?.toLowerCase()}`
}
