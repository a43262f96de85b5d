/** The public API of `preforkd/metrics`. Only re-exports. */

export { type MetricsRegistry, shareMetrics } from './share-metrics.js'
