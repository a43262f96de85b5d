/** The public API of `preforkd/service`. Only re-exports. */

import './common/unbundled.js'

export { createService } from './features/create-preforker.js'
export type { Service, ServiceSource } from './features/operations/service/service.js'
