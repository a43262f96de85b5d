/** Runs the plain equivalent of a feature. */

import { feature } from './features.mjs'
import { address, reportListening } from './listen.mjs'

feature.createPlainServer()?.listen(address, reportListening)
