/**
 * Reads and validates the TLS certificates at startup and on each reload, and serializes them for
 * kids.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { decodeText } from '../../../../common/decode-text.js'
import { UsageError } from '../../../../common/errors.js'
import type { Options } from '../../../../options/registry.js'
import { describeReadError } from '../../../../system/files/unreadable.js'
import type { Certificate, Certificates } from '../certificates.js'
import { advanceSecret, createTicketSecret, type TicketSecret } from '../ticket-secret.js'

type CertificateFiles = Omit<Certificates, 'tickets'>

const filesByOptions = new WeakMap<Options, CertificateFiles>()
let ticketSecret: TicketSecret | undefined

/**
 * Reads the certificate files as the parent's user, because the kids' user may lack permission.
 * Kids that start afterwards get them. Returns warnings. Throws UsageError, and changes nothing, if
 * a file is missing or invalid.
 */
export function readCertificates(options: Options): string[] {
  const { tlsCert, tlsKey = tlsCert, tlsCa } = options
  if (tlsCert === undefined) return []
  const warnings: string[] = []
  const ownPairs = tlsCert.map((file, i) =>
    readCertificateAndKey(file, tlsKey?.[i] ?? file, warnings),
  )
  const ca = tlsCa === undefined ? undefined : readFile('tlsCa', tlsCa)
  if (ca !== undefined) parseCertificate('tlsCa', tlsCa as string, ca)
  filesByOptions.set(options, { own: ownPairs, ca })
  return warnings
}

/** The JSON for a kid with these options; undefined if it does not use TLS. */
export function serializeCertificates(options: Options): string | undefined {
  const files = filesByOptions.get(options)
  if (files === undefined) return undefined
  const now = Date.now()
  ticketSecret = advanceSecret(ticketSecret ?? createTicketSecret(now), now)
  const certificates: Certificates = { ...files, tickets: ticketSecret }
  return JSON.stringify(certificates)
}

function readCertificateAndKey(certFile: string, keyFile: string, warnings: string[]): Certificate {
  const cert = readFile('tlsCert', certFile)
  const certificate = parseCertificate('tlsCert', certFile, cert)
  const key = keyFile === certFile ? cert : readFile('tlsKey', keyFile)
  if (!certificate.checkPrivateKey(parseKey(keyFile, key, keyFile === certFile))) {
    throw new UsageError(`tlsKey ${keyFile} does not match the certificate in ${certFile}`)
  }
  const now = Date.now()
  const { validFrom, validTo } = certificate
  if (Date.parse(validTo) < now)
    warnings.push(`the certificate ${certFile} has expired: ${validTo}`)
  if (Date.parse(validFrom) > now) {
    warnings.push(`the certificate ${certFile} is not valid yet: ${validFrom}`)
  }
  return { cert, key }
}

function readFile(option: string, file: string): string {
  try {
    return decodeText(readFileSync(file))
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    throw new UsageError(`${option} ${file} ${describeReadError(code)}`, { cause: error })
  }
}

function parseCertificate(option: string, file: string, text: string): X509Certificate {
  try {
    return new X509Certificate(text)
  } catch (cause) {
    throw new UsageError(`${option} ${file} contains no PEM certificate`, { cause })
  }
}

function parseKey(file: string, key: string, isCertFile: boolean): KeyObject {
  try {
    return createPrivateKey(key)
  } catch (cause) {
    // Check the text, because the error for an encrypted key differs between Node.js versions.
    if (/^(-----BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED)/m.test(key)) {
      throw new UsageError(`tlsKey ${file} needs a passphrase: use an unencrypted key`, {
        cause,
      })
    }
    throw new UsageError(
      isCertFile
        ? `tlsCert ${file} contains no PEM private key: set tlsKey to the key file`
        : `tlsKey ${file} contains no PEM private key`,
      { cause },
    )
  }
}
