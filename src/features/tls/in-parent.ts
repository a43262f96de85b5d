/** TLS termination. The parent reads the certificates and passes them to kids. */

import { Socket } from 'node:net'
import type { KidPart } from '../../parent/kids/spawn/kid-part.js'
import type { WantedKid } from '../../parent/kids/spawn/wanted-kid.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { close, openSocketPair } from '../../system/descriptors.js'
import { certificatesFor, readCertificates } from './parent/certificates.js'

attachToServers(() => ({ check: readCertificates, forKid }))

function forKid({ options, listeners }: WantedKid): KidPart | undefined {
  const certificates = certificatesFor(options)
  if (certificates === undefined) return undefined
  const fd = given(certificates)
  return {
    fds: { certificatesFd: fd },
    settings: () => ({
      tlsListeners: listeners.flatMap(({ address }, number) => (address.tls ? [number] : [])),
    }),
    start: () => close(fd),
    abandon: () => close(fd),
  }
}

/**
 * Returns a descriptor that yields `text` and then EOF.
 * @throws SystemError if no descriptors are left
 */
function given(text: string): number {
  const [ours, theirs] = openSocketPair()
  const socket = new Socket({ fd: ours })
  // The kid died before reading everything. That is reported when it is reaped.
  socket.on('error', () => {})
  socket.end(text, 'latin1', () => socket.destroy())
  return theirs
}
