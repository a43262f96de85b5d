/** The UI state of `preforkd top`, and how each key changes it. Pure. */

import type { KidReport } from '../report/report.js'

/** When sorted by state, the kids that need attention come first. */
const urgency: readonly KidReport['state'][] = [
  ...(['late', 'killed', 'leaving', 'pending', 'busy', 'ordered', 'idle'] as const),
]

/** The sort key for each sort order. Lower values come first. */
export const sorts = {
  kid: (kid: KidReport) => kid.number,
  state: (kid: KidReport) => urgency.indexOf(kid.state),
  held: (kid: KidReport) => -kid.held,
  served: (kid: KidReport) => -kid.served,
  memory: (kid: KidReport) => -kid.rss,
  cpu: (kid: KidReport) => -kid.load,
  oldest: (kid: KidReport) => (kid.oldest === 0 ? Number.POSITIVE_INFINITY : kid.oldest),
} as const
export type Sort = keyof typeof sorts

const order = Object.keys(sorts) as Sort[]

export interface Question {
  readonly text: string
  /** The action to run if the user answers `y`. */
  readonly action: Action
  /** False at first, because an immediate keypress was probably meant for another window. */
  readonly mayBeAnswered: boolean
}

export interface View {
  readonly sort: Sort
  /** The selected kid, which recycle and kill apply to. */
  readonly chosen: number | undefined
  readonly isPaused: boolean
  /**
   * The server has closed the event stream. This is detected even while the display is paused and
   * not polling.
   */
  readonly hasGone: boolean
  readonly showsHelp: boolean
  readonly question: Question | undefined
  /** The result of the last action. */
  readonly message: string
}

/** A POST request to the server. */
export interface Action {
  readonly path: string
  readonly takesTime?: boolean
  /** The message to show on success. */
  readonly said: string
}

export const firstView: View = {
  sort: 'kid',
  chosen: undefined,
  isPaused: false,
  hasGone: false,
  showsHelp: false,
  question: undefined,
  message: '',
}

/** The key bindings, for the help screen. */
export const keys: readonly (readonly [key: string, meaning: string])[] = [
  ['up, down', 'select a kid'],
  ['s', 'sort by the next column'],
  ['c', 'recycle the kid after it finishes its connections'],
  ['k', 'kill the kid'],
  ['r', 'reload'],
  ['+  -', 'add or remove a kid'],
  ['y', 'confirm: c, k, r, + and - ask first'],
  ['space', 'pause the display'],
  ['h', 'this help; Escape closes it'],
  ['q', 'quit'],
]

/** Sorts the kids in the view's order. */
export function sorted(kids: readonly KidReport[], { sort }: View): KidReport[] {
  const key = sorts[sort]
  return [...kids].sort((a, b) => {
    const [one, other] = [key(a), key(b)]
    if (one === other) return a.number - b.number
    return one < other ? -1 : 1
  })
}

/** The result of a keypress: the next view, and possibly an action or a request to quit. */
export interface Pressed {
  readonly view: View
  readonly action?: Action
  readonly quits?: true
}

/**
 * Handles a key, given as its node:readline name or its character. `kids` are the kids on screen,
 * in display order.
 */
export function press(view: View, key: string, kids: readonly KidReport[]): Pressed {
  if (view.question !== undefined) {
    const { action, mayBeAnswered } = view.question
    const answered = { ...view, question: undefined, message: '' }
    if (key !== 'y') return { view: answered }
    if (mayBeAnswered) return { view: answered, action }
    return {
      view: { ...answered, message: 'key pressed too soon after the question; nothing was done' },
    }
  }
  const change = (changes: Partial<View>): Pressed => ({ view: { ...view, ...changes } })
  const ask = (text: string, action: Action) =>
    change({ question: { text, action, mayBeAnswered: false } })
  const kid = kids.find(({ number }) => number === view.chosen)?.number
  if (kid === undefined && (key === 'c' || key === 'k')) {
    return change({ message: 'select a kid first with the up and down keys' })
  }
  switch (key) {
    case 'q':
    case '\x03': // Ctrl-C
      return { view, quits: true }
    case 'up':
    case 'down':
      return change({ message: '', chosen: neighbour(kids, view.chosen, key === 'up' ? -1 : 1) })
    case 's':
      return change({ sort: order[(order.indexOf(view.sort) + 1) % order.length] ?? 'kid' })
    case ' ':
      return change({ isPaused: !view.isPaused })
    case 'h':
    case '?':
      return change({ showsHelp: !view.showsHelp })
    case 'escape':
      return change({ showsHelp: false, message: '' })
    case 'c':
      return ask(`replace kid ${kid}`, {
        path: `/kids/${kid}/recycle`,
        said: `kid ${kid} will exit once its replacement is up`,
      })
    case 'k':
      return ask(`kill kid ${kid} and drop its connections`, {
        path: `/kids/${kid}/kill`,
        said: `killed kid ${kid}`,
      })
    case 'r':
      return ask('replace all kids', { path: '/reload', said: 'reloaded', takesTime: true })
    case '+':
    case '-': {
      const said = `${key === '+' ? 'add' : 'remove'} one kid`
      return ask(said, { path: `/resize?by=${key}1`, said })
    }
    default:
      return { view }
  }
}

function neighbour(kids: readonly KidReport[], chosen: number | undefined, by: 1 | -1) {
  const at = kids.findIndex(({ number }) => number === chosen)
  const next = at === -1 ? (by === 1 ? 0 : kids.length - 1) : at + by
  return kids[Math.min(kids.length - 1, Math.max(0, next))]?.number
}
