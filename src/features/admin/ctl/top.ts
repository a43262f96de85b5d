/** `preforkd top`: the whole server on one screen, drawn once a second, steered by keys. */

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

/** How often, in milliseconds, the server is asked. */
const every = 1_000
/** How soon, in milliseconds, a question may be answered. */
const thoughtTakes = 500
/** How many samples and events are kept. */
const mostSamples = 600
const mostEvents = 50

/** Shows the server until `q`, Control-C or its end. Resolves to the exit code. @throws UsageError, NoServerError */
export async function runTop(which: Steering): Promise<number> {
  const { stdin, stdout } = process
  if (!stdin.isTTY || !stdout.isTTY) {
    throw new UsageError('top requires a terminal; use preforkd ctl status instead')
  }
  const control = await chooseServer(which)
  /** A dumb terminal gets one picture after the other. */
  const isDumb = process.env.TERM === 'dumb'
  const colour = !isDumb && !process.env.NO_COLOR
  let view: View = firstView
  let report: ServerReport | undefined
  let samples: readonly Sample[] = []
  let events: readonly EventReport[] = []
  /** Whether the terminal is ours now. */
  let isOn = false

  const show = (change: Partial<View> = {}) => {
    view = { ...view, ...change }
    if (report === undefined || !isOn) return
    const { columns = 80, rows = 24 } = stdout
    const lines = draw({ report, samples, events }, view, { columns, rows, colour })
    // Each line clears what was behind it, so nothing flickers.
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
    // Kids start and end all the time, and would push out what matters.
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
  /** The question has been there for a moment. */
  const mayBeAnswered = (question: Question) => {
    if (view.question === question) show({ question: { ...question, mayBeAnswered: true } })
  }
  /** Gives the terminal back. May be called again. */
  const restore = () => {
    if (!isOn) return
    isOn = false
    stdin.setRawMode(false)
    if (!isDumb) stdout.write('\x1b[?25h\x1b[?1049l')
  }

  // Whatever ends this process, the terminal is as before.
  process.once('exit', restore)
  // Before anything changes: perhaps the server does not answer.
  await look()
  isOn = true
  emitKeypressEvents(stdin)
  stdin.setRawMode(true)
  // Another screen, without a cursor. The old one comes back at the end.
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
        // A special key has no text.
        const pressed = press(view, text ?? key.name ?? '', sorted(report?.kids ?? [], view))
        const { question } = pressed.view
        if (pressed.quits) end()
        if (question !== undefined) setTimeout(mayBeAnswered, thoughtTakes, question).unref()
        // A reload takes a while.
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
