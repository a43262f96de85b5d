/**
 * The workloads of the harm matrix. Each runs on one kid. Paths are steps: see served/steps.mjs.
 */

export type ConnectionKind = 'new' | 'kept-alive' | 'HTTP/2'

/** One kind of client, which arrives at random. */
export interface Traffic {
  /** The method and the path. */
  readonly request: string
  /** Without it, there is a single request. */
  readonly perSecond?: number
  /** When the clients arrive, in seconds. The default is the whole run. */
  readonly from?: number
  readonly to?: number
  /** When a client hangs up. The default is `defaultTimeoutMs`. */
  readonly timeoutMs?: number
  readonly bodyBytes?: number
  /** False for requests that only disturb the others. */
  readonly counts?: false
}

export interface Workload {
  readonly title: string
  readonly traffic: readonly Traffic[]
  /** The default is new and kept-alive connections. */
  readonly connections?: readonly ConnectionKind[]
  /** A file in `served`. The default is steps-http.mjs. */
  readonly file?: string
  readonly flags?: readonly string[]
  /** Whether the app really computes, so that nothing else may run beside it. */
  readonly usesCpu?: true
}

export const workloadSeconds = 7
export const defaultTimeoutMs = 1_000

/** Blocks the event loop for 40 ms in all, so that a kid serves 25 per second. */
const page = '/wait-10/block-20/wait-10/block-20'
const spike: Traffic = { request: `GET ${page}`, perSecond: 75 }
const patient = { timeoutMs: 10_000 }
const disturbance = { counts: false, timeoutMs: 10_000 } as const

export const workloads = {
  cpu: { title: 'CPU-bound, 0.8x', traffic: [{ request: `GET ${page}`, perSecond: 20 }] },
  'cpu-spike': { title: 'CPU-bound, 3x', traffic: [spike] },
  'sync-spike': {
    title: 'CPU-bound without a pause, 3x',
    traffic: [{ request: 'GET /block-20', perSecond: 150 }],
  },
  burst: {
    title: 'Patient clients, 3x for 2 s',
    traffic: [{ ...spike, ...patient, to: 2 }],
  },
  io: { title: 'I/O-bound', traffic: [{ request: 'GET /wait-200', perSecond: 150 }] },
  'io-spike': {
    title: 'Slow query, then CPU, 3x',
    traffic: [{ request: 'GET /wait-200/block-20', perSecond: 150 }],
  },
  pool: {
    title: 'Database pool, 1.5x',
    traffic: [{ request: 'GET /query-50', perSecond: 120 }],
  },
  mixed: {
    title: 'Cheap and expensive routes, 0.6x',
    traffic: [
      { request: 'GET /wait-5', perSecond: 100, ...patient },
      { request: 'GET /wait-5/block-150', perSecond: 4, ...patient },
    ],
  },
  'mixed-spike': {
    title: 'Cheap and expensive routes, 2x',
    traffic: [
      { request: 'GET /wait-5', perSecond: 80 },
      { request: 'GET /wait-5/block-100', perSecond: 20 },
    ],
  },
  writes: {
    title: 'Writes during a spike',
    traffic: [spike, { request: 'PUT /upload/block-10', perSecond: 15, bodyBytes: 100 }],
  },
  'write-spike': {
    title: 'Only writes, 2x',
    traffic: [{ request: `POST ${page}`, perSecond: 50 }],
  },
  export: {
    title: 'An export in slices of 5 ms',
    traffic: [
      { request: 'GET /export-7000', ...disturbance },
      { request: 'GET /', perSecond: 40 },
    ],
  },
  batch: {
    title: 'A job in slices of 150 ms, and typeahead',
    traffic: [
      { request: 'GET /batch-7000', ...disturbance },
      { request: 'GET /wait-400', perSecond: 10, counts: false, timeoutMs: 350 },
      { request: 'GET /wait-5', perSecond: 20, timeoutMs: 2_000 },
    ],
  },
  'busy-batch': {
    title: 'A job in slices of 150 ms, and 120 requests/s',
    traffic: [
      { request: 'GET /batch-7000', ...disturbance },
      { request: 'GET /wait-5', perSecond: 120, timeoutMs: 2_000 },
    ],
  },
  stall: {
    title: 'One stall of 2.5 s',
    traffic: [
      { request: 'GET /block-2500', from: 1, ...disturbance },
      { request: 'GET /wait-800', perSecond: 50, timeoutMs: 2_000 },
    ],
  },
  typeahead: {
    title: 'Typeahead on an idle server',
    traffic: [
      { request: 'GET /wait-400', perSecond: 15, counts: false, timeoutMs: 150 },
      { request: 'GET /wait-900', perSecond: 20, timeoutMs: 2_000 },
    ],
  },
  'long-polls': {
    title: 'Long polls, half of them abandoned',
    traffic: [
      { request: 'GET /wait-3000', perSecond: 20, counts: false },
      { request: 'GET /wait-2000', perSecond: 20, timeoutMs: 3_000 },
      { request: `GET ${page}`, perSecond: 15, timeoutMs: 3_000 },
    ],
  },
  streams: {
    title: 'Streamed answers during a spike',
    traffic: [spike, { request: 'GET /stream-1000', perSecond: 10, timeoutMs: 3_000 }],
  },
  uploads: {
    title: 'Uploads during a spike',
    traffic: [
      spike,
      { request: 'POST /upload', perSecond: 5, bodyBytes: 1_000_000, timeoutMs: 3_000 },
    ],
  },
  health: {
    title: 'Health checks during a spike (only they count)',
    traffic: [
      { ...spike, counts: false },
      { request: 'GET /', perSecond: 10 },
    ],
  },
  slots: { title: 'CPU-bound with `slots: 1`, 3x', traffic: [spike], flags: ['--slots', '1'] },
  fastify: { title: 'Fastify, 3x', traffic: [spike], file: 'steps-fastify.mjs' },
  http2: {
    title: 'CPU-bound, 3x',
    traffic: [spike],
    file: 'steps-http2.mjs',
    connections: ['HTTP/2'],
  },
  next: {
    title: 'Next.js, rendering 100 pages/s',
    traffic: [{ request: 'GET /computes', perSecond: 100 }],
    file: 'next.mjs',
    connections: ['kept-alive'],
    usesCpu: true,
  },
} satisfies Record<string, Workload>

export type WorkloadName = keyof typeof workloads

export const workloadNames = Object.keys(workloads) as WorkloadName[]

export function connectionsOf({ connections }: Workload): readonly ConnectionKind[] {
  return connections ?? ['new', 'kept-alive']
}

export function harmScenario(name: WorkloadName, kind: ConnectionKind): string {
  return `${name}, ${kind}`
}
