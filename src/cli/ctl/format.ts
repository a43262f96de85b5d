/** Formats figures for ctl. */

export { formatLatency } from '../../common/format.js'
