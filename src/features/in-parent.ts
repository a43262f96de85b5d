/**
 * Imports the parent's features, each of which attaches itself on load. To remove one, delete its
 * line and its folder.
 */

import './options.js'
import './service/in-parent.js'
import './logs/in-parent.js'
import './access-log/in-parent.js'
import './admin/in-parent.js'
import './watch/in-parent.js'
import './scoreboard/in-parent.js'
import './stacks/in-parent.js'
import './messages/in-parent.js'
import './metrics/in-parent.js'
import './programs/in-parent.js'
import './tls/in-parent.js'
import './timings/in-parent.js'
import './overload-log/in-parent.js'
import './listener-guard/in-parent.js'
import './socket-files/in-parent.js'
import './memory/in-parent.js'
import './socket-activation/in-parent.js'
import './activity/in-parent.js'
import './preload/in-parent.js'
import './kid-shutdown/in-parent.js'
import './hooks/in-parent.js'
import './port-conflicts/in-parent.js'
