/** The public API of `preforkd/service`. Only re-exports. */

import './common/unbundled.js'

export { createService } from './features/in-parent.js'
export type { Service, ServiceSource } from './features/operations/service/service.js'
