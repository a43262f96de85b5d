/**
 * The drain contract: what becomes of each thing that a kid holds. A cell has:
 *
 * - What the client gets. `done`: the response, data or work is complete. `cut`: it is not. For
 *   something endless, `ends`: it ends with the kid, and `open`: it is left alone. `stays`: it
 *   looks like a job, so its kid declines to retire. The rest of that cell is about a later stop.
 * - The longest wait for the kid's exit, in seconds, with the default timeouts of 30 s. Slow things
 *   take 9 s. `timeout`: the kid uses most of its timeout, however long that is.
 *   In the single reload of an app, the kid still serves new clients for most of that time.
 * - `warns`, if the log has a warning.
 *
 * In every cell the app's shutdown code runs to its end, and the parent kills no kid. The apps are
 * in test/support/fixtures/drain. `handler` has a `teardown`, and `no teardown` is a TCP handler
 * without one. A token stream is an event stream that relays a slow response of another server. A
 * long debounce takes 14 s. An awaited one has a cron job's delay, and sets `waitForWork`. A large
 * message is one of the package ws, whose client sends heartbeats, and reads only 2 s into a drain.
 */

const table = `
                   |             | shrink | recycle            | reload             | single reload      | stop
request            | listener    | done   | done 9             | done 9             | done 9             | done 9
request            | no listener | done   | done 9             | done 9             | done 9             | done 9
request            | handler     | done   | done 9             | done 9             | done 9             | done 9
download           | listener    | done   | done 9             | done 9             | done 9             | done 9
download           | no listener | done   | done 9             | done 9             | done 9             | done 9
download           | handler     | done   | done 9             | done 9             | done 9             | done 9
event stream       | listener    | open   | ends timeout       | ends timeout       | ends 1             | ends 1
event stream       | no listener | open   | ends timeout warns | ends timeout warns | ends 1             | ends 1
event stream       | handler     | open   | ends timeout warns | ends timeout warns | ends 1             | ends 1
token stream       | listener    | done   | done 9             | done 9             | done 9             | done 9
token stream       | no listener | done   | done 9             | done 9             | done 9             | done 9
token stream       | handler     | done   | done 9             | done 9             | done 9             | done 9
WebSocket          | listener    | open   | ends 1             | ends 1             | ends 1             | ends 1
WebSocket          | no listener | open   | ends 1             | ends 1             | ends 1             | ends 1
WebSocket          | handler     | open   | ends 1             | ends 1             | ends 1             | ends 1
large message      | listener    | done   | done 3             | done 3             | done 4             | done 3
large message      | no listener | done   | done 3             | done 3             | done 3             | done 3
idle connection    | listener    | open   | ends 6             | ends 6             | ends 6             | ends 6
idle connection    | no listener | open   | ends timeout warns | ends timeout warns | ends 5             | ends 5
idle connection    | handler     | open   | ends timeout warns | ends timeout warns | ends timeout warns | ends timeout warns
one-way connection | listener    | done   | done timeout       | done timeout       | done 15            | done 14
one-way connection | no listener | done   | done timeout warns | done timeout warns | done 14            | done 14
one-way connection | handler     | done   | done timeout warns | done timeout warns | done timeout warns | done timeout warns
chatty connection  | listener    | open   | ends timeout warns | ends timeout warns | ends timeout warns | ends timeout warns
chatty connection  | no listener | open   | ends timeout warns | ends timeout warns | ends timeout warns | ends timeout warns
chatty connection  | handler     | open   | ends timeout warns | ends timeout warns | ends timeout warns | ends timeout warns
pinged connection  | listener    | open   | ends timeout warns | ends timeout warns | ends timeout warns | ends timeout warns
pinged connection  | no listener | open   | ends timeout warns | ends timeout warns | ends timeout warns | ends timeout warns
slow result        | listener    | done   | done 9             | done 9             | done 9             | done 9
slow result        | no listener | done   | done 9             | done 9             | done 9             | done 9
slow result        | handler     | done   | done 9             | done 9             | done 9             | done 9
delayed mail       | listener    | done   | done 2             | done 2             | done 2             | done 2
delayed mail       | no listener | done   | done 2             | done 2             | done 2             | done 2
delayed mail       | handler     | done   | done 2             | done 2             | done 2             | done 2
delayed mail       | no teardown | done   | done 2             | done 2             | done 2             | done 2
chain of retries   | listener    | done   | done 9             | done 9             | cut 6 warns        | cut 3 warns
chain of retries   | no listener | done   | done 9             | done 9             | cut 6 warns        | cut 3 warns
chain of retries   | handler     | done   | done 9             | done 9             | cut 3 warns        | cut 3 warns
chain of retries   | no teardown | done   | done 9             | done 9             | cut 3 warns        | cut 3 warns
debounce           | listener    | done   | done 2             | done 2             | done 2             | done 2
debounce           | no listener | done   | done 2             | done 2             | done 2             | done 2
debounce           | handler     | done   | done 2             | done 2             | done 2             | done 2
late debounce      | listener    | done   | done 11            | done 11            | done 11            | cut 3 warns
late debounce      | no listener | done   | done 11            | done 11            | done 11            | done 11
late debounce      | handler     | done   | done 11            | done 11            | done 11            | done 11
late debounce      | no teardown | done   | done 11            | done 11            | done 11            | done 11
long debounce      | listener    | done   | done 14            | done 14            | cut 1 warns        | cut 1 warns
long debounce      | no listener | done   | done 14            | done 14            | cut 1 warns        | cut 1 warns
awaited debounce   | listener    | done   | done 22            | done 22            | done 22            | done 22
awaited debounce   | no listener | done   | done 22            | done 22            | done 22            | done 22
awaited debounce   | handler     | done   | done 22            | done 22            | done 22            | done 22
batch              | listener    | done   | done 1             | done 1             | done 1             | done 1
batch              | no listener | done   | done 3             | done 3             | done 3             | done 3
batch              | handler     | done   | done 1             | done 1             | done 1             | done 1
batch              | no teardown | done   | done 3             | done 3             | done 3             | done 3
heartbeat          | listener    | ends   | ends 4             | ends 4             | ends 3             | ends 3
heartbeat          | no listener | ends   | ends 4             | ends 4             | ends 3             | ends 3
heartbeat          | handler     | ends   | ends 4             | ends 4             | ends 3             | ends 3
cron job           | listener    | ends   | ends 1             | ends 1             | ends 1             | ends 1
cron job           | no listener | ends   | ends 1             | ends 1             | ends 1             | ends 1
cron job           | handler     | ends   | ends 1             | ends 1             | ends 1             | ends 1
imminent cron job  | listener    | ends   | ends 1             | ends 1             | ends 1             | ends 1
imminent cron job  | no listener | ends   | ends 1             | ends 1             | ends 1             | ends 1
queue poller       | listener    | stays 3       | ends timeout       | ends timeout       | ends 6       | ends 3
queue poller       | no listener | stays 3 warns | ends timeout warns | ends timeout warns | ends 6 warns | ends 3 warns
queue poller       | handler     | stays 3       | ends timeout       | ends timeout       | ends 3       | ends 3
queue poller       | no teardown | stays 3 warns | ends timeout warns | ends timeout warns | ends 3 warns | ends 3 warns
idle thread        | listener    | ends   | ends 3             | ends 3             | ends 3             | ends 3
idle thread        | no listener | ends   | ends 3             | ends 3             | ends 3             | ends 3
idle thread        | handler     | ends   | ends 3             | ends 3             | ends 3             | ends 3
busy thread        | listener    | done   | done 1             | done 1             | done 1             | done 1
busy thread        | no listener | done   | done 1             | done 1             | done 1             | done 1
busy thread        | handler     | done   | done 1             | done 1             | done 1             | done 1
idle pool          | no listener | ends   | ends 1             | ends 1             | ends 1             | ends 1
idle pool          | handler     | ends   | ends 1             | ends 1             | ends 1             | ends 1
pool task          | listener    | done   | done 2             | done 2             | done 2             | done 2
pool task          | no listener | done   | done 2             | done 2             | done 2             | done 2
pool task          | handler     | done   | done 2             | done 2             | done 2             | done 2
`

export type Serves = 'listener' | 'no listener' | 'handler' | 'no teardown'
export type Cause = 'shrink' | 'recycle' | 'reload' | 'single reload' | 'stop'
export type Result = 'done' | 'cut' | 'ends' | 'open' | 'stays'

export interface Cell {
  readonly row: string
  readonly serves: Serves
  readonly cause: Cause
  readonly result: Result
  /** Undefined where the pool shrinks, because the kid stays for as long as its client does. */
  readonly maxWait: number | 'timeout' | undefined
  readonly warns: boolean
}

const [[, , ...causes] = [], ...lines] = table
  .trim()
  .split('\n')
  .map((line) => line.split('|').map((text) => text.trim()))

export const cells: readonly Cell[] = lines.flatMap(([row, serves, ...texts]) =>
  texts.map((text, column) => {
    const [result, wait, warns] = text.split(' ')
    const maxWait = wait === undefined || wait === 'timeout' ? wait : Number(wait)
    return { row, serves, cause: causes[column], result, maxWait, warns: Boolean(warns) } as Cell
  }),
)

export function isHandler(serves: Serves): boolean {
  return serves === 'handler' || serves === 'no teardown'
}

export function titleOf({ row, serves, cause }: Cell): string {
  return `${row}, ${serves}, ${cause}`
}
