/** How a kid puts SCGI and the PROXY header in front of a blocking handler module. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { attach } from '../../../../../src/features/serving/blocking/in-kids.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import {
  close,
  openSocketPair,
  read,
  setNonBlocking,
  writeText,
} from '../../../../../src/system/descriptors.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import { createLoggingKid, recordEvents } from '../handlers/fakes.js'

const source = `export default (first, size, input, output) =>
  output ? output.write('SCGI ' + size) : first.write(first.remoteAddress + ' ' + first.read())`
const proxyHeader = 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n'
const scgiRequest = '24:CONTENT_LENGTH\x000\x00SCGI\x001\x00,'

test('blocking handler: protocol and proxyProtocol select SCGI and PROXY header parsing', async (t) => {
  const path = join(shortTempDirectory(t), 'handler.mjs')
  writeFileSync(path, source)
  for (const [protocol, proxyProtocol, request, response] of [
    ['tcp', 'off', 'hello', 'undefined hello'],
    ['tcp', 'required', `${proxyHeader}hello`, '192.0.2.1 hello'],
    ['scgi', 'off', scgiRequest, 'SCGI 0'],
    ['scgi', 'required', `${proxyHeader}${scgiRequest}`, 'SCGI 0'],
  ] as const) {
    const serves = { kind: 'handler', path, protocol }
    const settings = {
      serves,
      proxyProtocol,
      trustedProxies: ['unix'],
      policies: policiesWith(),
      waitForWork: 'off',
    }
    const service = await attach({
      connections: { admitProxiedClient: () => true },
      startupInfo: { settings },
      loop: { pollForLeave: () => false },
    } as unknown as KidProcess).serve?.()
    const [client, fd] = openSocketPair()
    for (const each of [client, fd]) setNonBlocking(each, true)
    writeText(client, request)
    service?.serve(fd, createLoggingKid().kid).start(recordEvents().events)
    const buffer = Buffer.alloc(100)
    t.equal(buffer.toString('latin1', 0, read(client, buffer)), response)
    close(client)
  }
})
