/**
 * Group E: clients that never complete a TLS handshake, and valid or invalid certificate renewals.
 */

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { copyFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { PreforkerOptions } from 'preforkd'
import { Connection } from '../../../support/clients/http.js'
import { type CertificatePair, makeCertificate } from '../../../support/harness/certificates.js'
import { httpHandlerPath } from '../kids.js'
import { connectRaw, exchange, forEachConcurrently } from '../raw-clients.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipReload, skipReloadAndUpgrade } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/** Starts an HTTPS server with two kids, and returns it with its certificate. */
async function serve(
  testBed: TestBed,
  options: PreforkerOptions = {},
): Promise<[Server, CertificatePair]> {
  const keyPair = makeCertificate(testBed.directory)
  const tlsOptions = { listen: '127.0.0.1:0?tls', tlsCert: keyPair.cert, tlsKey: keyPair.key }
  const allOptions = {
    ...tlsOptions,
    handler: httpHandlerPath,
    protocol: 'http',
    kids: 2,
    ...options,
  } as const
  return [await testBed.serve(allOptions, { outOfService: true }), keyPair]
}

/** Makes one request, and returns the fingerprint of the server's certificate. */
async function fetchFingerprint(server: Server): Promise<string> {
  const connection = new Connection({ ...server.address(), secure: true })
  const answer = connection.request({ path: '/', headers: { Connection: 'close' } })
  await connection.connected
  const peerFingerprint = (connection.socket as TLSSocket).getPeerX509Certificate()?.fingerprint256
  const { text, failed } = await answer
  assert.match(failed ?? text, /pid \d+/)
  return peerFingerprint ?? 'none'
}

const fingerprint = ({ pem }: CertificatePair) => new X509Certificate(pem).fingerprint256

export const tlsRows: readonly Row[] = [
  {
    number: 106,
    group: 'E',
    fault: 'clients connect to a TLS port and send nothing, or half a ClientHello',
    inject: '200 of them against two one-slot kids, while other clients are served',
    needs: ['openssl'],
    quick: true,
    skipColumns: {
      ...skipReload,
      TLS: 'the row sets up TLS itself',
      program: 'a program handles TLS itself',
    },
    async run(testBed) {
      const [server] = await serve(testBed, { handshakeTimeout: 1_000, logLevel: 'info' })
      const { kids } = server
      const idleSockets: Socket[] = []
      testBed.finally(() => {
        for (const socket of idleSockets) socket.destroy()
      })
      for (let i = 0; i < 200; i++) idleSockets.push(await connectRaw(server.address()))
      for (const socket of idleSockets.slice(100)) socket.write('\x16\x03\x01\x02')
      const startedAt = performance.now()
      await fetchFingerprint(server)
      testBed.figures['a good client beside silent ones'] = performance.now() - startedAt
      await server.assertKidsSurvived(kids)
      const { counters } = await server.status()
      assert.equal(counters.cut, 200, 'each was closed by the handshake timeout')
    },
  },
  {
    number: 107,
    group: 'E',
    fault: 'clients send non-TLS data to a TLS port',
    inject: '500 connections with random bytes, plain HTTP or a corrupt ClientHello',
    needs: ['openssl'],
    quick: true,
    skipColumns: {
      ...skipReload,
      TLS: 'the row sets up TLS itself',
      program: 'a program handles TLS itself',
    },
    async run(testBed) {
      const [server] = await serve(testBed, { logLevel: 'info' })
      const { kids } = server
      await forEachConcurrently(500, 16, async (i) => {
        const noise = Buffer.from(Array.from({ length: 600 }, () => testBed.randomInt(0, 255)))
        const hello = Buffer.concat([Buffer.from('160301020001000200030301', 'hex'), noise])
        const payloads = [noise, Buffer.from('GET / HTTP/1.1\r\nHost: a\r\n\r\n'), hello]
        const { text, result } = await exchange(server.address(), payloads[i % 3] as Buffer)
        assert.notEqual(result, 'timeout')
        assert.doesNotMatch(text, /pid/)
      })
      await fetchFingerprint(server)
      await server.assertKidsSurvived(kids)
    },
  },
  {
    number: 108,
    group: 'G',
    fault: 'a certificate is renewed by a reload',
    inject: 'three renewals, while four clients send requests continuously',
    needs: ['openssl'],
    quick: true,
    skipColumns: {
      ...skipReloadAndUpgrade,
      TLS: 'the row sets up TLS itself',
      program: 'a program handles TLS itself',
    },
    async run(testBed) {
      const [server, pair] = await serve(testBed)
      let isRunning = true
      const clients = Array.from({ length: 4 }, async () => {
        while (isRunning) await fetchFingerprint(server)
      })
      try {
        for (let i = 0; i < 3; i++) {
          const renewedKeyPair = makeCertificate(testBed.directory)
          copyFileSync(renewedKeyPair.cert, pair.cert)
          copyFileSync(renewedKeyPair.key, pair.key)
          await server.sendCommand('reload')
          // A draining kid still answers an order that it got before, and may accept this client.
          await server.waitForStatus(({ states }) => states.leaving === 0, 'the old kids to exit')
          assert.equal(await fetchFingerprint(server), fingerprint(renewedKeyPair))
        }
      } finally {
        isRunning = false
      }
      await Promise.all(clients)
      assert.equal((await server.status()).counters.lost, 0)
    },
  },
  {
    number: 109,
    group: 'G',
    fault: 'a certificate is renewed, but its key is not',
    inject: 'the certificate of another key, then a reload',
    needs: ['openssl'],
    quick: true,
    skipColumns: {
      ...skipReloadAndUpgrade,
      TLS: 'the row sets up TLS itself',
      program: 'a program handles TLS itself',
    },
    async run(testBed) {
      const [server, pair] = await serve(testBed)
      const { kids } = server
      copyFileSync(makeCertificate(testBed.directory).cert, pair.cert)
      await assert.rejects(server.sendCommand('reload'), /does not match the certificate in/)
      assert.equal(
        await fetchFingerprint(server),
        fingerprint(pair),
        'the old certificate is still in use',
      )
      await server.assertKidsSurvived(kids)
    },
  },
]
