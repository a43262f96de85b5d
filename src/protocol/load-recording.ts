/** The file that `preforkd ctl record` writes and `preforkd simulate --from` reads. */

/** The first line of a load recording. */
export const recordingHeader = 'preforkd-load 1'
