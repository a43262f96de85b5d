/** Classifies the HTTP responses that are in progress while a kid drains. */

import type { IncomingHttpHeaders } from 'node:http'
import { type ResponseKind, responseKinds } from '../../../kid/runtime/contract.js'
import { isSafeMethod } from './request-headers.js'

/** The gRPC health stream. It never ends, and its clients must learn of a shutdown at once. */
const grpcHealthWatchPath = '/grpc.health.v1.Health/Watch'

/** The start of a request, in HTTP/1 or HTTP/2. An `IncomingMessage` is one. */
export interface RequestHead {
  readonly method?: string | undefined
  readonly url?: string | undefined
  readonly headers: IncomingHttpHeaders
}

/** Whether a request opens a stream that its protocol defines as endless. */
export function isSubscription({ url, headers }: RequestHead): boolean {
  return headers['mcp-method'] === 'subscriptions/listen' || url === grpcHealthWatchPath
}

/** For a response that has begun. */
export function classifyResponse(head: RequestHead, contentType: string): ResponseKind {
  if (isSubscription(head)) return 'subscription'
  if (!isSafeMethod(head.method)) return 'result'
  return /text\/event-stream/i.test(contentType) ? 'events' : 'download'
}

/** A connection counts as its most demanding response. */
export function mostDemandingKind(kinds: readonly ResponseKind[]): ResponseKind | undefined {
  return responseKinds.find((kind) => kinds.includes(kind))
}
