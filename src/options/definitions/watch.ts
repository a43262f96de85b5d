/** The `watch` option, which reloads when a file changes. */

import type { OptionDefinitions } from '../option-definition.js'
import { type OptionKind, pathKind } from '../option-kinds.js'

/** Extra paths to watch besides the files that kids load; empty for `on`. */
const watchPathsKind: OptionKind<
  boolean | string | readonly (boolean | string)[],
  readonly string[] | undefined
> = {
  placeholder: '[PATH]',
  canBeOff: true,
  isList: true,
  isPath: true,
  pathKeywords: ['on', 'off'],
  parse(input, label) {
    const inputs: unknown[] = Array.isArray(input) ? input : [input]
    if (inputs.length === 1 && (inputs[0] === false || inputs[0] === 'off')) return undefined
    return inputs
      .filter((each) => each !== true && each !== 'on')
      .map((each) => pathKind('PATH', 'a file or a folder; or on or off').parse(each, label))
  },
  format: (value) => (value.length === 0 ? 'on' : JSON.stringify(value)),
}

export const watchOptionDefinitions = {
  watch: {
    kind: watchPathsKind,
    default: 'off',
    description:
      'For development: reload the server when its configuration changes, or a file that the kids have loaded. PATH names another file or directory to watch.',
    consumers: ['parent', 'kid', 'command'],
  },
} satisfies OptionDefinitions
