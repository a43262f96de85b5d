/** Makes the first requests of a kid fast. Here it tells what the option `preload` does not do any more. */

import { attachToServers } from '../../parent/server/preforker.js'

const warning =
  'kids are not copies of one process any more: each kid loads the handler itself, even with preload'

attachToServers(({ log, options }) => ({
  ready: () => {
    if (options.preload !== 'off') log.warn(warning)
  },
}))
