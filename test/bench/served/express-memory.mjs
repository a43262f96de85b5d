/** The app of express.mjs, for the memory benchmark. */

import './young-generation.mjs'
import './express.mjs'
