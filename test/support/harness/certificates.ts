/** Generates test certificates on demand with openssl, in about 10 ms each. */

import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The paths of a certificate and its key. */
export interface CertificatePair {
  readonly cert: string
  readonly key: string
  /** The certificate's content, for clients that should trust it. */
  readonly pem: string
}

export interface CertificateOptions {
  /** Its DNS names. The first is also the subject. */
  readonly names?: readonly string[]
  readonly kind?: 'ec' | 'rsa'
  /** Makes it expire in 2020. */
  readonly hasExpired?: true
  /** The signing certificate; self-signed by default. */
  readonly issuer?: CertificatePair
}

const keyArguments = {
  ec: ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256'],
  rsa: ['-newkey', 'rsa:2048'],
} as const

let certificateCount = 0

/** Creates a certificate and its key in `directory`. */
export function makeCertificate(
  directory: string,
  options: CertificateOptions = {},
): CertificatePair {
  const { names = ['localhost'], kind = 'ec', hasExpired, issuer } = options
  const file = join(directory, `${++certificateCount}`)
  const [cert, key] = [`${file}.crt`, `${file}.key`]
  const signerArgs = issuer === undefined ? [] : ['-CA', issuer.cert, '-CAkey', issuer.key]
  execFileSync(
    'openssl',
    [
      'req',
      '-x509',
      '-nodes',
      '-days',
      '2',
      '-subj',
      `/CN=${names[0]}`,
      '-addext',
      `subjectAltName=${names.map((name) => `DNS:${name}`).join(',')}`,
      ...keyArguments[kind],
      ...signerArgs,
      '-out',
      cert,
      '-keyout',
      key,
    ],
    { stdio: 'pipe' },
  )
  if (hasExpired) expire(cert)
  return { cert, key, pem: readFileSync(cert, 'utf8') }
}

/**
 * Patches notAfter, because openssl will not issue an expired certificate. This invalidates the
 * signature.
 */
function expire(file: string): void {
  const { raw } = new X509Certificate(readFileSync(file))
  const utcTimeHeader = Buffer.from([0x17, 13])
  const timeOffset = raw.indexOf(utcTimeHeader)
  raw.write('200101000000Z', raw.indexOf(utcTimeHeader, timeOffset + 1) + utcTimeHeader.length)
  const lines = raw.toString('base64').replace(/.{64}/g, '$&\n')
  writeFileSync(file, `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`)
}
