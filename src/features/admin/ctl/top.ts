/** `preforkd top`: an interactive full-screen view of a server, refreshed once per second. */

import { emitKeypressEvents } from 'node:readline'
import { PreforkdError, UsageError } from '../../../errors.js'
import type { ServerReport } from '../report/report.js'
import type { Sample } from '../report/samples.js'
import { ctlCodes } from './ctl-client.js'
import { chooseServer } from './ctl-find.js'
import type { EventReport } from './ctl-reports.js'
import type { Steering } from './ctl-usage.js'
import { draw } from './top-screen.js'
import { type Action, firstView, press, type Question, sorted, type View } from './top-view.js'

const every = 1_000
/** How long a confirmation must be on screen before an answer counts. */
const thoughtTakes = 500
/** How many samples and events are kept. */
const mostSamples = 600
const mostEvents = 50

/**
 * Shows the server until `q`, Ctrl-C or the server's exit. Resolves to the exit code. @throws
 * UsageError, NoServerError
 */
export async function runTop(which: Steering): Promise<number> {
  const { stdin, stdout } = process
  if (!stdin.isTTY || !stdout.isTTY) {
    throw new UsageError('top requires a terminal; use preforkd ctl status instead')
  }
  const control = await chooseServer(which)
  /** A dumb terminal has no cursor control, so frames are printed one after another. */
  const isDumb = process.env.TERM === 'dumb'
  const colour = !isDumb && !process.env.NO_COLOR
  let view: View = firstView
  let report: ServerReport | undefined
  let samples: readonly Sample[] = []
  let events: readonly EventReport[] = []
  /** Whether top has taken over the terminal. */
  let isOn = false

  const show = (change: Partial<View> = {}) => {
    view = { ...view, ...change }
    if (report === undefined || !isOn) return
    const { columns = 80, rows = 24 } = stdout
    const lines = draw({ report, samples, events }, view, { columns, rows, colour })
    // Overwrite each line and erase its remainder, because clearing the screen would flicker.
    if (isDumb) stdout.write(`${lines.join('\n')}\n\n`)
    else stdout.write(`\x1b[H${lines.map((line) => `${line}\x1b[K`).join('\r\n')}\x1b[J`)
  }
  const look = async () => {
    const after = samples.at(-1)?.at ?? 0
    const [now, more] = await Promise.all([
      control.get<ServerReport>('/status'),
      control.get<Sample[]>(`/samples?after=${after}`),
    ])
    report = now
    samples = [...samples, ...more].slice(-mostSamples)
    show({ hasGone: false })
  }
  const hear = (event: EventReport) => {
    // Kids start and exit all the time. Those events would push out the important ones.
    const { kind, code, signal } = event
    if (kind === 'spawn' || kind === 'idle' || (kind === 'gone' && !code && !signal)) return
    events = [...events, event].slice(-mostEvents)
  }
  const act = async ({ path, said, takesTime }: Action) => {
    let message = said
    try {
      await control.post(path, takesTime)
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      message = error.message
    }
    show({ message })
  }
  /** Called once a confirmation has been on screen for `minConfirmDelayMs`. */
  const mayBeAnswered = (question: Question) => {
    if (view.question === question) show({ question: { ...question, mayBeAnswered: true } })
  }
  /** Restores the terminal. Idempotent. */
  const restore = () => {
    if (!isOn) return
    isOn = false
    stdin.setRawMode(false)
    if (!isDumb) stdout.write('\x1b[?25h\x1b[?1049l')
  }

  // Restore the terminal however this process exits.
  process.once('exit', restore)
  // Poll before touching the terminal, in case the server does not respond.
  await look()
  isOn = true
  emitKeypressEvents(stdin)
  stdin.setRawMode(true)
  // Switch to the alternate screen and hide the cursor.
  if (!isDumb) stdout.write('\x1b[?1049h\x1b[?25l')
  const listening = new AbortController()
  try {
    await new Promise<void>((end, fail) => {
      control.events('?after=0', hear, listening.signal).then(() => show({ hasGone: true }), fail)
      const timer = setInterval(() => {
        if (!view.isPaused) look().catch(fail)
      }, every)
      listening.signal.addEventListener('abort', () => clearInterval(timer))
      stdin.on('keypress', (text: string | undefined, key: { name?: string }) => {
        // Special keys have a name but no text.
        const pressed = press(view, text ?? key.name ?? '', sorted(report?.kids ?? [], view))
        const { question } = pressed.view
        if (pressed.quits) end()
        if (question !== undefined) setTimeout(mayBeAnswered, thoughtTakes, question).unref()
        // Not awaited, because a reload takes a while.
        if (pressed.action !== undefined) void act(pressed.action)
        show({ ...pressed.view, ...(pressed.action && { message: 'waiting for the server' }) })
      })
      stdout.on('resize', () => show())
      show()
    })
  } finally {
    listening.abort()
    stdin.removeAllListeners('keypress').pause()
    restore()
  }
  return ctlCodes.done
}
