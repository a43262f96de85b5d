/** The UI state of `preforkd top`, and how each key changes it. Pure. */

import { countServed, getShownState, type ShownState } from '../../features/admin/report/figures.js'
import type { KidReport } from '../../features/admin/report/report.js'

/** When sorted by state, the kids that need attention come first. */
const statesByUrgency: readonly ShownState[] = [
  'blocked',
  'late',
  'killed',
  'leaving',
  'pending',
  'busy',
  'ordered',
  'serving',
  'idle',
]

/** The sort key for each sort order. Lower values come first. */
const sortKeys = {
  kid: (kid: KidReport) => kid.number,
  state: (kid: KidReport) => statesByUrgency.indexOf(getShownState(kid)),
  held: (kid: KidReport) => -kid.held,
  served: (kid: KidReport) => -countServed(kid),
  memory: (kid: KidReport) => -kid.rss,
  cpu: (kid: KidReport) => -kid.load,
  oldest: (kid: KidReport) => (kid.oldest === 0 ? Number.POSITIVE_INFINITY : kid.oldest),
} as const
type SortKey = keyof typeof sortKeys

const sortOrders = Object.keys(sortKeys) as SortKey[]

export interface ConfirmationPrompt {
  readonly text: string
  /** The action to run if the user answers `y`. */
  readonly action: AdminAction
  /** False at first, because an immediate keypress was probably meant for another window. */
  readonly acceptsAnswer: boolean
}

export interface ViewState {
  readonly sort: SortKey
  /** The selected kid, which recycle and kill apply to. */
  readonly selectedKid: number | undefined
  readonly isPaused: boolean
  /**
   * The server has closed the event stream. This is detected even while the display is paused and
   * not polling.
   */
  readonly isServerGone: boolean
  readonly showsHelp: boolean
  readonly pendingConfirmation: ConfirmationPrompt | undefined
  /** The result of the last action. */
  readonly message: string
}

/** A POST request to the server. */
export interface AdminAction {
  readonly path: string
  readonly isLongRunning?: boolean
  /** The message to show on success. */
  readonly successMessage: string
}

export const initialView: ViewState = {
  sort: 'kid',
  selectedKid: undefined,
  isPaused: false,
  isServerGone: false,
  showsHelp: false,
  pendingConfirmation: undefined,
  message: '',
}

/** The key bindings, for the help screen. */
export const keyBindings: readonly (readonly [key: string, meaning: string])[] = [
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
export function sortKids(kids: readonly KidReport[], { sort }: ViewState): KidReport[] {
  const key = sortKeys[sort]
  return [...kids].sort((a, b) => {
    const [one, other] = [key(a), key(b)]
    if (one === other) return a.number - b.number
    return one < other ? -1 : 1
  })
}

/** The result of a keypress: the next view, and possibly an action or a request to quit. */
export interface KeyResult {
  readonly view: ViewState
  readonly action?: AdminAction
  readonly shouldQuit?: true
}

/**
 * Handles a key, given as its node:readline name or its character. `kids` are the kids on screen,
 * in display order.
 */
export function handleKey(view: ViewState, key: string, kids: readonly KidReport[]): KeyResult {
  if (view.pendingConfirmation !== undefined) {
    const { action, acceptsAnswer } = view.pendingConfirmation
    const answeredView = { ...view, pendingConfirmation: undefined, message: '' }
    if (key !== 'y') return { view: answeredView }
    if (acceptsAnswer) return { view: answeredView, action }
    return {
      view: {
        ...answeredView,
        message: 'key pressed too soon after the question; nothing was done',
      },
    }
  }
  const changeView = (changes: Partial<ViewState>): KeyResult => ({ view: { ...view, ...changes } })
  const askConfirmation = (text: string, action: AdminAction) =>
    changeView({ pendingConfirmation: { text, action, acceptsAnswer: false } })
  const kid = kids.find(({ number }) => number === view.selectedKid)?.number
  if (kid === undefined && (key === 'c' || key === 'k')) {
    return changeView({ message: 'select a kid first with the up and down keys' })
  }
  switch (key) {
    case 'q':
    case '\x03': // Ctrl-C
      return { view, shouldQuit: true }
    case 'up':
    case 'down':
      return changeView({
        message: '',
        selectedKid: moveSelection(kids, view.selectedKid, key === 'up' ? -1 : 1),
      })
    case 's':
      return changeView({
        sort: sortOrders[(sortOrders.indexOf(view.sort) + 1) % sortOrders.length] ?? 'kid',
      })
    case ' ':
      return changeView({ isPaused: !view.isPaused })
    case 'h':
    case '?':
      return changeView({ showsHelp: !view.showsHelp })
    case 'escape':
      return changeView({ showsHelp: false, message: '' })
    case 'c':
      return askConfirmation(`replace kid ${kid}`, {
        path: `/kids/${kid}/recycle`,
        successMessage: `kid ${kid} will be replaced gracefully`,
      })
    case 'k':
      return askConfirmation(`kill kid ${kid} and drop its connections`, {
        path: `/kids/${kid}/kill`,
        successMessage: `killed kid ${kid}`,
      })
    case 'r':
      return askConfirmation('replace all kids', {
        path: '/reload',
        successMessage: 'reloaded',
        isLongRunning: true,
      })
    case '+':
    case '-': {
      const successMessage = `${key === '+' ? 'raise' : 'lower'} the pool's limit by one kid`
      return askConfirmation(successMessage, { path: `/resize?by=${key}1`, successMessage })
    }
    default:
      return { view }
  }
}

function moveSelection(kids: readonly KidReport[], selectedKid: number | undefined, step: 1 | -1) {
  const index = kids.findIndex(({ number }) => number === selectedKid)
  const nextIndex = index === -1 ? (step === 1 ? 0 : kids.length - 1) : index + step
  return kids[Math.min(kids.length - 1, Math.max(0, nextIndex))]?.number
}
