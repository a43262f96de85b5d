/** Finds the HTTP/2 stream behind a response of the compatibility API. */

import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { ServerHttp2Stream } from 'node:http2'

/** Undefined for HTTP/1, where `stream` may be the app's own. Total.js defines such a method. */
export function http2StreamOf(
  response: ServerResponse & { readonly stream?: unknown },
): ServerHttp2Stream | undefined {
  return response.req.httpVersionMajor === 2 && response.stream instanceof EventEmitter
    ? (response.stream as ServerHttp2Stream)
    : undefined
}
