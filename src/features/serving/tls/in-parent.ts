/** TLS termination. The parent reads the certificates and passes them to kids. */

import type { KidResource } from '../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import { openStartupPipe } from '../../../parent/kids/spawn/startup-pipe.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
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
  return {
    ...openStartupPipe('certificatesFd', Buffer.from(certificates)),
    settings: () => ({
      tlsListeners: listeners.flatMap(({ address }, number) => (address.tls ? [number] : [])),
    }),
  }
}
