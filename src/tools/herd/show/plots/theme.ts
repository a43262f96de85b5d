/**
 * The light and dark color themes of the plots. Embedded in every SVG file, and once in the report.
 */

import { type StrategyName, strategyNames } from '../../strategies.js'

/*
 * One color per strategy, in the order of `strategies`. The first eight follow the
 * colorblind-safe Okabe-Ito palette, with yellow and orange darkened to show up on white. The last
 * four are for the real servers, which never share a plot with the others. No plot relies on color
 * alone, because every line is labeled.
 */
const lightColors = [
  '#20252b',
  '#c8500a',
  '#d99000',
  '#0067a8',
  '#b4568f',
  '#8a7a00',
  '#00865f',
  '#3d9fd6',
  '#c2185b',
  '#5e35b1',
  '#63401f',
  '#5f9a1e',
]
const darkColors = [
  '#f0f2f4',
  '#ff8040',
  '#f0b03c',
  '#4aa8f0',
  '#e39ac6',
  '#e8dc50',
  '#2fc79a',
  '#8fd0f7',
  '#ff6f9f',
  '#a98bf0',
  '#b88a5c',
  '#b5e07a',
]

/** The CSS class for a strategy's color. Unknown names are gray. */
export function colorClass(name: string): string {
  const index = strategyNames.indexOf(name as StrategyName)
  return index === -1 ? 'c-other' : `c${index}`
}

function cssVariables(list: readonly string[], extraCss: string): string {
  return list.map((colour, i) => `--c${i}:${colour};`).join('') + extraCss
}

const lightVariables = cssVariables(
  lightColors,
  '--ink:#20252b;--soft:#59636e;--line:#e2e6ea;--edge:#98a2ad;--paper:#ffffff;--page:#f5f6f8;--alarm:#a33b00;--alarm-paper:#fff3e8;',
)
const darkVariables = cssVariables(
  darkColors,
  '--ink:#e9edf1;--soft:#a4aeb9;--line:#313942;--edge:#6b7682;--paper:#181d23;--page:#0f1317;--alarm:#ffb27a;--alarm-paper:#33230f;',
)

/** The CSS color variables, scoped to `selector`. */
export function themeCss(selector: string): string {
  return `${selector}{color-scheme:light dark;${lightVariables}}
@media (prefers-color-scheme:dark){${selector}{${darkVariables}}}`
}

/** The CSS rules for the elements of a plot. */
export const plotCss = `
.plot{font:12px system-ui,sans-serif}
.plot text{fill:var(--ink)}
.plot .soft{fill:var(--soft)}
.plot .title{font-weight:600;font-size:13px}
.plot .small{font-size:11px}
.plot .paper{fill:var(--paper)}
.plot .grid{stroke:var(--line);stroke-width:1}
.plot .axis{stroke:var(--edge);stroke-width:1;fill:none}
.plot .end{text-anchor:end}
.plot .middle{text-anchor:middle}
.plot .curve{fill:none;stroke:currentColor;stroke-width:2;stroke-linejoin:round}
.plot .leader{fill:none;stroke:currentColor;stroke-width:1;stroke-dasharray:1 3}
.plot .range{stroke:currentColor;stroke-width:1.5;opacity:.75}
.plot .front{fill:none;stroke:var(--edge);stroke-width:1.5;stroke-dasharray:4 3}
.plot .dot,.plot .bar{fill:currentColor}
.plot .hollow{fill:var(--paper);stroke:currentColor;stroke-width:1.2}
.plot .fair{stroke:var(--ink);stroke-width:1;stroke-dasharray:3 2}
${lightColors.map((_, i) => `.plot .c${i}{color:var(--c${i})}`).join('')}
.plot .c-other{color:var(--soft)}
`

/** `plotCss` for an SVG file. Image viewers that use librsvg would draw every `var()` black. */
export function standalonePlotCss(): string {
  const resolveVariables = (variables: string) =>
    plotCss.replaceAll(
      /var\((--\w+)\)/g,
      (_, name) => new RegExp(`${name}:(#\\w+)`).exec(variables)?.[1] as string,
    )
  return `${resolveVariables(lightVariables)}@media (prefers-color-scheme:dark){${resolveVariables(darkVariables)}}`
}
