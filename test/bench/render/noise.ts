/** Renders the control of a section. Pure. */

import { wrapText } from '../../docs-generator/markdown.js'
import { isQuiet, maxNoise, type Noise } from '../noise.js'
import type { SectionResults } from '../results.js'
import { formatNumber } from './samples.js'

/** Whether the control has found the machine too noisy. */
export function isUnresolved(section: SectionResults | undefined): boolean {
  return section?.noise !== undefined && !isQuiet(section.noise)
}

/** The paragraph, if any, that goes with every figure of a noisy run. */
export function renderNoiseWarning(section: SectionResults | undefined): string[] {
  if (!isUnresolved(section)) return []
  return [wrapText('**Unresolved:** the machine was too noisy to rely on these figures.')]
}

function formatNoise({ otherCpu, steal, lateTimers }: Noise, digits: number): string {
  const format = (share: number) => `${formatNumber(100 * share, digits)}%`
  return `other programs ${format(otherCpu)}, steal time ${format(steal)}, late timers ${format(lateTimers)}`
}

/** The bounds are the same for all sections, so the page states them once. */
export function renderNoiseBounds(): string {
  return wrapText(`The bounds for noise are: ${formatNoise(maxNoise, 0)}.`)
}

export function renderControl(section: SectionResults | undefined): string[] {
  if (section?.noise === undefined) return [wrapText('These figures were taken without a control.')]
  const { noise, isRepeat } = section
  const text = `Control: ${formatNoise(noise, 1)}.
    ${isRepeat ? 'This is the second run, because the first exceeded a bound.' : ''}`
  return [...renderNoiseWarning(section), wrapText(text)]
}
