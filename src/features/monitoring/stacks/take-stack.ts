/**
 * Takes a kid's stack through its inspector, even during a busy loop. Used for blocked kids and for
 * `ctl stack`.
 */

import pTimeout from 'p-timeout'
import { type InspectorClient, parseMessage } from '../../../system/processes/inspector-client.js'
import type { StackFrame } from './stack-frames.js'

/** Only this many of the innermost frames are read. */
const maxFramesRead = 200
/** How much of a scriptParsed event is read. A large source map may follow. */
const scriptEventHeadBytes = 4_096

/** A frame as the inspector reports it, with zero-based lines and columns. */
interface CallFrame {
  readonly functionName?: unknown
  readonly location?: { scriptId?: unknown; lineNumber?: unknown; columnNumber?: unknown }
}

/**
 * Pauses a kid's JavaScript and returns its stack. Returns undefined if no JavaScript runs within
 * `timeoutMs`, because the kid is waiting for an event or is in native code. The kid stays paused
 * until `resumeAndClose`.
 * @throws SystemError
 */
export async function captureJsStack(
  client: InspectorClient,
  timeoutMs: number,
): Promise<readonly StackFrame[] | undefined> {
  const files = new Map<string, string>()
  client.on('Debugger.scriptParsed', (message) => {
    const head = message.toString('utf8', 0, scriptEventHeadBytes)
    const [, id, url] = /"scriptId":"(\d+)","url":"((?:[^"\\]|\\.)*)"/.exec(head) ?? []
    if (id !== undefined && url !== undefined) files.set(id, JSON.parse(`"${url}"`))
  })
  const paused = new Promise<Buffer>((resolve) => client.on('Debugger.paused', resolve))
  await client.call('Debugger.enable')
  await client.call('Debugger.pause')
  const message = await pTimeout(Promise.race([paused, client.closed.then(() => undefined)]), {
    milliseconds: timeoutMs,
    fallback: () => undefined,
  })
  return message && applySourceMaps(client, parseFrames(message, files))
}

function parseFrames(message: Buffer, files: ReadonlyMap<string, string>): StackFrame[] {
  const { params } = (parseMessage(message) ?? {}) as { params?: { callFrames?: unknown } }
  const frames = Array.isArray(params?.callFrames) ? params.callFrames : []
  return (frames.slice(0, maxFramesRead) as (CallFrame | null)[]).map((frame) => ({
    name: String(frame?.functionName ?? ''),
    file: files.get(String(frame?.location?.scriptId)) ?? '',
    line: Number(frame?.location?.lineNumber) + 1,
    column: Number(frame?.location?.columnNumber) + 1,
  }))
}

/*
 * This script resolves source maps inside the kid, because a map may be large and must not block
 * the parent. Node.js knows the maps only with --enable-source-maps, or if a loader such as tsx has
 * enabled them.
 */
const sourceMapScript = `(frames) => {
  const { readFileSync } = require('node:fs')
  const { findSourceMap, SourceMap } = require('node:module')
  const maps = new Map()
  const read = (file) => {
    const link = readFileSync(new URL(file), 'utf8').match(/^\\/\\/[#@] sourceMappingURL=\\S+/gm)?.at(-1)
    if (link === undefined) return undefined
    const url = new URL(link.slice(link.indexOf('=') + 1), file)
    const text = url.protocol === 'data:'
      ? Buffer.from(url.href.slice(url.href.indexOf(',') + 1), 'base64').toString()
      : readFileSync(url, 'utf8')
    return new SourceMap(JSON.parse(text))
  }
  return frames.map(({ file, line, column }) => {
    try {
      if (!file.startsWith('file:')) return null
      if (!maps.has(file)) maps.set(file, findSourceMap(file) ?? read(file))
      const found = maps.get(file)?.findEntry(line - 1, column - 1)
      if (!found?.originalSource) return null
      return {
        file: new URL(found.originalSource, file).href,
        line: found.originalLine + 1,
        column: found.originalColumn + 1,
      }
    } catch {
      return null
    }
  })
}`

/** Maps the frames to the original sources from which the app was compiled. */
async function applySourceMaps(
  client: InspectorClient,
  frames: StackFrame[],
): Promise<readonly StackFrame[]> {
  const response = (await client.call('Runtime.evaluate', {
    expression: `(${sourceMapScript})(${JSON.stringify(frames)})`,
    // This provides `require`.
    includeCommandLineAPI: true,
    returnByValue: true,
    silent: true,
  })) as { result?: { value?: unknown } } | undefined
  const found = Array.isArray(response?.result?.value) ? response.result.value : []
  return frames.map((frame, index) => {
    const { file, line, column } = (found[index] ?? {}) as Partial<StackFrame>
    return typeof file === 'string'
      ? { ...frame, file, line: Number(line), column: Number(column) }
      : frame
  })
}

/*
 * Node.js opens the inspector twice: when it interrupts JavaScript, and again on the next event
 * loop turn if it is not open then. So a blocked kid closes it only after two turns, because the
 * first may have begun already.
 */
const closeInspectorScript = `setImmediate(() => setImmediate(() => {
  // The next time it is to get any free port again.
  process.debugPort = 0
  process._debugEnd()
}))`

/**
 * Resumes the kid, which closes its inspector as soon as its event loop turns. Returns false if the
 * connection ended before the kid had confirmed that. Never rejects.
 */
export async function resumeAndClose(client: InspectorClient): Promise<boolean> {
  // Both calls are sent at once. A kid in native code answers neither before the session times out,
  // but still runs them afterwards, in order.
  const [, closing] = await Promise.allSettled([
    // Otherwise the next expression would be paused too.
    client.call('Debugger.disable'),
    client.call('Runtime.evaluate', { expression: closeInspectorScript, silent: true }),
  ])
  const isClosing = closing.status === 'fulfilled'
  // If a close frame arrives during `process._debugEnd()`, Node.js frees the connection twice.
  if (isClosing) client.terminate()
  else client.close()
  return isClosing
}
