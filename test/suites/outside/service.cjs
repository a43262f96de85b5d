/** The program that the systemd unit runs; boot.sh installs it as /srv/preforkd/server.js. */

import('/opt/preforkd/test/suites/outside/server.mjs')
