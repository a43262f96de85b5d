/** `preforkd top`: an interactive full-screen view of a server, refreshed once per second. */

import { emitKeypressEvents } from 'node:readline'
import { PreforkdError, UsageError } from '../../common/errors.js'
import type { StatusSample } from '../../features/admin/report/samples.js'
import { ctlExitCodes } from './client.js'
import { chooseServer } from './discovery.js'
import type { EventReport } from './format-reports.js'
import type { StatusResponse } from './status-response.js'
import { renderScreen } from './top-screen.js'
import {
  type AdminAction,
  type ConfirmationPrompt,
  handleKey,
  initialView,
  sortKids,
  type ViewState,
} from './top-view.js'
import type { AdminInvocation } from './usage.js'

const refreshIntervalMs = 1_000
/** How long a confirmation must be on screen before an answer counts. */
const minConfirmDelayMs = 500
/** How many samples and events are kept. */
const maxSamples = 600
const maxEvents = 50

/**
 * Shows the server until `q`, Ctrl-C or the server's exit. Resolves to the exit code.
 * @throws UsageError, NoServerError
 */
export async function runTop(invocation: AdminInvocation): Promise<number> {
  const { stdin, stdout } = process
  if (!stdin.isTTY || !stdout.isTTY) {
    throw new UsageError('top requires a terminal; use preforkd ctl status instead')
  }
  const control = await chooseServer(invocation)
  /** A dumb terminal has no cursor control, so frames are printed one after another. */
  const isDumb = process.env.TERM === 'dumb'
  const hasColors = !isDumb && !process.env.NO_COLOR
  let view: ViewState = initialView
  let report: StatusResponse | undefined
  let samples: readonly StatusSample[] = []
  let events: readonly EventReport[] = []
  /** Whether top has taken over the terminal. */
  let ownsTerminal = false

  const render = (change: Partial<ViewState> = {}) => {
    view = { ...view, ...change }
    if (report === undefined || !ownsTerminal) return
    const { columns = 80, rows = 24 } = stdout
    const lines = renderScreen({ report, samples, events }, view, { columns, rows, hasColors })
    // Overwrite each line and erase its remainder, because clearing the screen would flicker.
    if (isDumb) stdout.write(`${lines.join('\n')}\n\n`)
    else stdout.write(`\x1b[H${lines.map((line) => `${line}\x1b[K`).join('\r\n')}\x1b[J`)
  }
  const pollServer = async () => {
    const lastSampleAt = samples.at(-1)?.at ?? 0
    const [latest, newSamples] = await Promise.all([
      control.getStatus(),
      control.get<StatusSample[]>(`/samples?after=${lastSampleAt}`),
    ])
    report = latest
    samples = [...samples, ...newSamples].slice(-maxSamples)
    render({ isServerGone: false })
  }
  const onEvent = (event: EventReport) => {
    // Kids start and exit all the time. Those events would push out the important ones.
    const { kind, code, signal } = event
    if (kind === 'spawn' || kind === 'idle' || (kind === 'gone' && !code && !signal)) return
    events = [...events, event].slice(-maxEvents)
  }
  const runAction = async ({ path, successMessage, isLongRunning }: AdminAction) => {
    let message = successMessage
    try {
      await control.post(path, isLongRunning)
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      message = error.message
    }
    render({ message })
  }
  /** Called once a confirmation has been on screen for `minConfirmDelayMs`. */
  const enableConfirmation = (question: ConfirmationPrompt) => {
    if (view.pendingConfirmation === question)
      render({ pendingConfirmation: { ...question, acceptsAnswer: true } })
  }
  /** Restores the terminal. Idempotent. */
  const restoreTerminal = () => {
    if (!ownsTerminal) return
    ownsTerminal = false
    stdin.setRawMode(false)
    if (!isDumb) stdout.write('\x1b[?25h\x1b[?1049l')
  }

  // Restore the terminal however this process exits.
  process.once('exit', restoreTerminal)
  // Poll before touching the terminal, in case the server does not respond.
  await pollServer()
  ownsTerminal = true
  emitKeypressEvents(stdin)
  stdin.setRawMode(true)
  // Switch to the alternate screen and hide the cursor.
  if (!isDumb) stdout.write('\x1b[?1049h\x1b[?25l')
  const subscription = new AbortController()
  try {
    await new Promise<void>((end, fail) => {
      control
        .streamEvents('?after=0', onEvent, subscription.signal)
        .then(() => render({ isServerGone: true }), fail)
      const timer = setInterval(() => {
        if (!view.isPaused) pollServer().catch(fail)
      }, refreshIntervalMs)
      subscription.signal.addEventListener('abort', () => clearInterval(timer))
      stdin.on('keypress', (text: string | undefined, key: { name?: string }) => {
        // Special keys have a name but no text.
        const result = handleKey(view, text ?? key.name ?? '', sortKids(report?.kids ?? [], view))
        const { pendingConfirmation } = result.view
        if (result.shouldQuit) end()
        if (pendingConfirmation !== undefined)
          setTimeout(enableConfirmation, minConfirmDelayMs, pendingConfirmation).unref()
        // Not awaited, because a reload takes a while.
        if (result.action !== undefined) void runAction(result.action)
        render({ ...result.view, ...(result.action && { message: 'waiting for the server' }) })
      })
      stdout.on('resize', () => render())
      render()
    })
  } finally {
    subscription.abort()
    stdin.removeAllListeners('keypress').pause()
    restoreTerminal()
  }
  return ctlExitCodes.done
}
