/** Reads the numbered steps of docs/tutorial.md, each with the output that the page promises. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { guidePages, root } from '../../docs-generator/pages.js'

/** The pages of the guide for the owner of an app. The other three have tests of their own. */
export const appGuidePages: readonly string[] = guidePages.filter(
  (page) => !['docs/tcp.md', 'docs/herd.md', 'docs/heavy-work.md'].includes(page),
)

export interface TutorialStep {
  readonly commands: string
  /** Matches all of stdout, or anything if the page shows no output. */
  readonly output: RegExp
}

/** The page's text before the numbered steps, the steps, and the text after them. */
export function readTutorialParts(): string[] {
  const page = readFileSync(join(root, 'docs/tutorial.md'), 'utf8')
  return page.split(/^(?=## (?:1\. |Uninstalling))/m)
}

/** Omits the download and the build, which need a network. */
export function readTutorialSteps(): TutorialStep[] {
  return parseSteps(readTutorialParts()[1] ?? '').slice(1)
}

/** The `sh` blocks of some Markdown. A `text` block directly after one is its output. */
export function parseSteps(markdown: string): TutorialStep[] {
  return [...markdown.matchAll(/^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```)?/gms)].map(
    ([, commands = '', output = '...']) => ({ commands, output: toPattern(output) }),
  )
}

function toPattern(output: string): RegExp {
  const parts = output.split('...').map((part) => part.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&'))
  return new RegExp(`^${parts.join('.*')}$`, 's')
}

/** Printed after each step. */
export const stepSeparator = '--- end of step ---\n'

/** One script that runs the steps in one shell, and stops at the first failure. */
export function toScript(steps: readonly TutorialStep[]): string {
  return `set -e\n${steps.map(({ commands }) => `${commands}echo ${stepSeparator}`).join('')}`
}
