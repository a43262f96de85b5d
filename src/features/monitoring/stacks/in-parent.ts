/** Captures the stack of a blocked kid. Also opens the debuggers of `inspectKids`. */

import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/id-types.js'
import type { DebuggerAddress } from '../../../options/definitions/debugger.js'
import { parseExecArgv, parseNodeOptions } from '../../../options/node-flags.js'
import type { Options } from '../../../options/registry.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import type { KidProcess } from '../../../parent/kids/kid-process.js'
import type { KidResource } from '../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import { collectNodeFlags } from '../../../parent/kids/spawn/node-arguments.js'
import type { KidActivity, ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { forbidsInspector, inspectorFlags } from '../../../system/processes/inspector-signal.js'
import { readTimeScale } from '../../../system/time-scale.js'
import { findPossiblyBlockedKids } from './blocked-kids.js'
import { KidInspector } from './inspection.js'
import { InspectorNotices } from './inspector-notices.js'
import { KidStack } from './kid-stack.js'
import { describeBlockingFrame } from './stack-frames.js'

/** How often the parent checks for blocked kids. */
const checkIntervalMs = 1_000
const noStackText = '; no stack trace is available'

type ReadStackBytes = (kid: KidNumber, size: number) => Buffer

export class StackCapturer implements ParentFeature {
  readonly #server: ServerView
  readonly #readStackBytes: ReadStackBytes
  /** One for each built-in kid, except those that a person is debugging. */
  readonly inspections = new Map<KidNumber, { stack: KidStack; inspector: KidInspector }>()
  /** When each kid's last examination began. */
  readonly #lastCaptureAt = new Map<KidNumber, number>()
  #extraCheckTimer: NodeJS.Timeout | undefined

  constructor(server: ServerView, readStackBytes: ReadStackBytes) {
    this.#server = server
    this.#readStackBytes = readStackBytes
  }

  createKidResource(
    { options, identifiers }: KidSpec,
    process: KidProcess,
  ): KidResource | undefined {
    if (!usesBuiltinKid(options.serves)) return undefined
    const flagNames = collectNodeFlags(options).map(({ name }) => name)
    const signalFlags = forbidsInspector(flagNames) ? [] : inspectorFlags
    const addInspection = (notices: InspectorNotices) => {
      const read = (size: number) => this.#readStackBytes(identifiers.number, size)
      this.inspections.set(identifiers.number, {
        stack: new KidStack(process, read, options),
        inspector: new KidInspector(process, notices),
      })
    }
    if (identifiers.workerOf !== undefined) {
      // Node.js gives the workers of a debugged primary their own ports.
      const primary = this.inspections.get(identifiers.workerOf)
      if (primary === undefined) return undefined
      // A worker writes to the stderr of its primary.
      addInspection(primary.inspector.inspectorNotices)
      return { nodeFlags: signalFlags }
    }
    const address = debuggerAddress(options, identifiers.index)
    const notices = new InspectorNotices()
    if (options.inspectKids === undefined) addInspection(notices)
    const pauses = options.inspectBrk !== undefined
    // None of the kid's code runs until a debugger attaches, so the kid cannot log this.
    if (pauses && address !== undefined) {
      const { host, port } = address
      this.#server.log.info(
        { event: 'debugger.waiting' },
        `kid ${identifiers.number} waits for a debugger on ${host}:${port}`,
      )
    }
    return {
      nodeFlags: address === undefined ? signalFlags : debuggerFlags(address, pauses),
      settings: () => ({ debugger: address }),
      scanStderr: (chunk) => notices.scanStderr(chunk),
      stripMarkers: (line) => notices.stripMarkers(line),
    }
  }

  /** The result of the last examination, if the kid has been silent since then. */
  getKidActivity(kid: KidNumber): KidActivity | undefined {
    const inspection = this.inspections.get(kid)
    const capture = inspection?.stack.lastCapture
    const lastStatusAt = this.#server.parent?.state.kids.get(kid)?.lastStatusAt ?? 0
    if (capture === undefined || capture.capturedAt <= lastStatusAt) {
      return inspection && { missingStackReason: noStackText }
    }
    const { stack, call, whyUnavailable } = capture
    return {
      stack,
      stackSummary: stack.length > 0 ? `in ${describeBlockingFrame(stack)}` : call,
      ...(whyUnavailable !== '' && { missingStackReason: `${noStackText}: ${whyUnavailable}` }),
    }
  }

  onEvent(event: ReportedEffect): void {
    if (event.type !== 'gone') return
    this.inspections.delete(event.kid)
    this.#lastCaptureAt.delete(event.kid)
  }

  onReady(): void {
    const warning = debuggerWarning(this.#server.options)
    if (warning !== undefined)
      this.#server.log.warn({ event: 'security.debugger_exposed' }, warning)
    if (debugsOnlyParent(this.#server.options, process.execArgv, process.env.NODE_OPTIONS)) {
      this.#server.log.info(
        { event: 'debugger.parent_only' },
        `--inspect debugs only the parent: for a breakpoint in a kid, set inspectKids to another port, such as ${process.debugPort + 1}`,
      )
    }
  }

  /**
   * Examines kids that seem blocked. Schedules an extra check if another kid becomes due before
   * `nextTickAt`.
   */
  onTick(nextTickAt = performance.now() + checkIntervalMs): void {
    clearTimeout(this.#extraCheckTimer)
    const kids = [...(this.#server.parent?.state.kids.values() ?? [])]
    const now = performance.now()
    const inspectableKids = kids.filter(({ number }) => this.inspections.has(number))
    const suspected = findPossiblyBlockedKids(
      inspectableKids,
      this.#lastCaptureAt,
      now,
      readTimeScale(),
    )
    for (const kid of suspected.kids) {
      this.#lastCaptureAt.set(kid, now)
      void this.inspections.get(kid)?.stack.capture()
    }
    if (suspected.next >= nextTickAt) return
    this.#extraCheckTimer = setTimeout(() => this.onTick(nextTickAt), suspected.next - now).unref()
  }

  close(): void {
    clearTimeout(this.#extraCheckTimer)
  }
}

/* The addresses and flags of the kids' debuggers, for the `inspectKids` option. */

const maxPort = 65_535

/**
 * The debugger address for the kid with this index; undefined without `inspectKids`, or if the port
 * would be too high.
 */
export function debuggerAddress(
  { inspectKids }: Options,
  index: number,
): DebuggerAddress | undefined {
  if (inspectKids === undefined) return undefined
  const port = inspectKids.port + index
  // SIGTTIN may add a kid for which no port is left. That kid starts without a debugger.
  return port > maxPort ? undefined : { host: inspectKids.host, port }
}

/** Whether the parent's flags open a debugger, and the kids could have one but do not. */
function debugsOnlyParent(
  { inspectKids, serves }: Options,
  execArgv: readonly string[],
  nodeOptions = '',
): boolean {
  if (inspectKids !== undefined || !usesBuiltinKid(serves)) return false
  const flags = [...parseExecArgv(execArgv), ...parseNodeOptions(nodeOptions)]
  return flags.some(({ name }) => /^--inspect(-brk|-wait)?$/.test(name))
}

/** Returns a startup warning if other machines can reach the debuggers. */
export function debuggerWarning({ inspectKids }: Options): string | undefined {
  if (inspectKids === undefined) return undefined
  const { host, port } = inspectKids
  if (/^(127\.[\d.]+|localhost|\[::1\])$/.test(host)) return undefined
  return `inspectKids opens debuggers on ${host}:${port} and the ports after it: anyone who can connect to them can run code in your kids`
}

/**
 * Silences Node's own inspector messages, which would be logged as warnings. The kid reports its
 * debugger's address itself.
 */
function debuggerFlags({ host, port }: DebuggerAddress, pauses = false): string[] {
  return [`--inspect${pauses ? '-brk' : ''}=${host}:${port}`, '--inspect-publish-uid=http']
}
