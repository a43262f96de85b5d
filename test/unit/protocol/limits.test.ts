/** The protocol's constants are public: changing one requires a new protocol version. */

import t from 'tap'
import * as limits from '../../../src/protocol/limits.js'

t.test('protocol constants: version 1 matches docs/reference/protocol.md', async (t) => {
  t.strictSame(
    { ...limits, environmentNames: { ...limits.environmentNames } },
    {
      PROTOCOL_VERSION: '1',
      MAX_LINE_BYTES: 64,
      MAX_CONNECTION_COUNT: 65_535,
      MAX_REPORTED_CONNECTIONS: 512,
      MAX_SEQ: 2 ** 53 - 1,
      PARKED_SEQ: 0,
      // Only preforkd's own kids use it: see docs/dev/design.md.
      ADOPTED_SEQ: Number.MAX_SAFE_INTEGER,
      MAX_RETIRE_DELAY_MS: 3_600_000,
      PROTOCOL_FEATURES: ['parking', 'ends', 'next', 'clients', 'pings', 'more'],
      environmentNames: {
        protocol: 'PREFORKD_PROTOCOL',
        features: 'PREFORKD_FEATURES',
        commandFd: 'PREFORKD_COMMAND_FD',
        statusFd: 'PREFORKD_STATUS_FD',
        kid: 'PREFORKD_KID',
        index: 'PREFORKD_INDEX',
        generation: 'PREFORKD_GENERATION',
        listenFds: 'LISTEN_FDS',
        listenFdNames: 'LISTEN_FDNAMES',
        messagesInFd: 'PREFORKD_MESSAGES_IN_FD',
        messagesOutFd: 'PREFORKD_MESSAGES_OUT_FD',
      },
    },
  )
})
