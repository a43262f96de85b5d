/** Measures how long each test file takes, although several share a process. */

/** A test process prints this TAP comment before each file, followed by its path and the time. */
export const fileStartComment = 'file starts:'

/**
 * Reads those comments from a process's TAP parser. Call the result when the process has ended.
 * @returns {(endedAt: number) => { file: string, seconds: number }[]}
 */
export function watchFileTimes(parser) {
  const starts = []
  parser.on('comment', (line) => {
    const [, file, time] = new RegExp(`^# ${fileStartComment} (.+) (\\d+)`).exec(line) ?? []
    if (file !== undefined) starts.push({ file, at: Number(time) })
  })
  return (endedAt) =>
    starts.map(({ file, at }, index) => ({
      file,
      seconds: ((starts[index + 1]?.at ?? endedAt) - at) / 1_000,
    }))
}

export function formatSlowestFiles(times, count) {
  const slowest = times.toSorted((a, b) => b.seconds - a.seconds).slice(0, count)
  const rows = slowest.map(({ file, seconds }) => `# ${seconds.toFixed(0).padStart(4)} s  ${file}`)
  return ['# the slowest files:', ...rows].join('\n')
}
