/** Renders the control of a section. Pure. */

import { wrapText } from '../../integration/docs/markdown.js'
import { isQuiet, maxNoise, type Noise } from '../noise.js'
import type { SectionResults } from '../results.js'
import { formatNumber, formatPercent } from './samples.js'

/** Whether the control has found the machine too noisy. */
export function isUnresolved(section: SectionResults | undefined): boolean {
  return section?.noise !== undefined && !isQuiet(section.noise)
}

/** The paragraph, if any, that goes with every figure of a noisy run. */
export function renderNoiseWarning(section: SectionResults | undefined): string[] {
  if (!isUnresolved(section)) return []
  return [wrapText('**Unresolved:** the machine was too noisy to rely on these figures.')]
}

export function renderControl(section: SectionResults | undefined): string[] {
  if (section?.noise === undefined) return [wrapText('These figures were taken without a control.')]
  const { noise, isRepeat } = section
  const format = (name: keyof Noise) =>
    `${formatNumber(100 * noise[name], 1)}% (bound: ${formatPercent(maxNoise[name])})`
  const text = `Control: other programs ${format('otherCpu')}, steal time ${format('steal')},
    late timers ${format('lateTimers')}.
    ${isRepeat ? 'This is the second run, because the first exceeded a bound.' : ''}`
  return [...renderNoiseWarning(section), wrapText(text)]
}
