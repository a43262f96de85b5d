/**
 * Imports only the features' options, which loads faster than the features themselves. To remove
 * one, delete its line.
 */

import './service/options.js'
import './logs/options.js'
import './access-log/options.js'
import './admin/options.js'
import './watch/options.js'
import './scoreboard/options.js'
import './stacks/options.js'
import './messages/options.js'
import './programs/options.js'
import './proxy-protocol/options.js'
import './tls/options.js'
import './memory/options.js'
import './kid-shutdown/options.js'
import './blocking/options.js'
