/**
 * The handler of the real server that is compared with the simulator. It runs the phases that the
 * client sends, and responds with its start and end times.
 */

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

/** Milliseconds on a clock that all processes share. */
const now = () => Number(process.hrtime.bigint()) / 1e6

const runPhase = {
  /** Burns CPU time, so it takes longer in wall time if the CPU is contended. */
  compute(milliseconds) {
    const before = process.cpuUsage()
    for (let used = 0; used < milliseconds * 1_000; ) {
      const { user, system } = process.cpuUsage(before)
      used = user + system
    }
  },
  wait: (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds)),
  block: (milliseconds) => void Atomics.wait(neverNotified, 0, 0, milliseconds),
}

export default function handle(socket) {
  socket.on('error', () => {})
  socket.once('data', async (data) => {
    const startedAt = now()
    for (const { kind, durationMs } of JSON.parse(data)) await runPhase[kind](durationMs)
    socket.end(`${startedAt} ${now()}`)
  })
}
