/** TLS termination. The parent reads the certificates and passes them to kids. */

import { Socket } from 'node:net'
import type { KidResource } from '../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import { close, openSocketPair } from '../../../system/descriptors.js'
import { readCertificates, serializeCertificates } from './parent/certificates.js'

export function createCertificatesFeature(): ParentFeature {
  return {
    checkOptions: (options) =>
      readCertificates(options).map((message) => ({ event: 'tls.certificate_not_valid', message })),
    createKidResource,
  }
}

function createKidResource({ options, listeners }: KidSpec): KidResource | undefined {
  const certificates = serializeCertificates(options)
  if (certificates === undefined) return undefined
  const fd = openPipeWithText(certificates)
  return {
    fds: { certificatesFd: fd },
    settings: () => ({
      tlsListeners: listeners.flatMap(({ address }, number) => (address.tls ? [number] : [])),
    }),
    start: () => close(fd),
    onSpawnFailed: () => close(fd),
  }
}

/**
 * Returns a descriptor that yields `text` and then EOF.
 * @throws SystemError if no descriptors are left
 */
function openPipeWithText(text: string): number {
  const [writeFd, readFd] = openSocketPair()
  const socket = new Socket({ fd: writeFd })
  // The kid died before reading everything. That is reported when it is reaped.
  socket.on('error', () => {})
  socket.end(text, 'latin1', () => socket.destroy())
  return readFd
}
