/**
 * The example kids in other languages, and the one in docs/reference/protocol.md, pass `conform`
 * and serve clients.
 */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Test, test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { cases } from '../../../src/tools/conform/cases.js'
import { type CaseResult, runConformanceCases } from '../../../src/tools/conform/run.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { withTimeout } from '../../support/harness/processes.js'
import { TestServer } from '../../support/harness/test-server.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const readRepoFile = (path: string) => readFileSync(join(root, path), 'utf8')

/** Generous timeouts, so that a loaded machine does not fail a kid. */
const conformOptions = {
  readyTimeoutMs: 30_000,
  acceptTimeoutMs: 10_000,
  doneTimeoutMs: 20_000,
  requestText: 'conform\n',
}

/** Parses the command in an example's first line: an optional build step, and the kid. */
function commandOf(path: string): { before: string; kid: string } {
  const [, before = '', quoted, plain] =
    /^[^\w]+(?:(.*) && )?preforkd --kid (?:'(.*)'|(\S+))\n/.exec(readRepoFile(path)) ?? []
  return { before, kid: quoted ?? plain ?? '' }
}

interface Kid {
  /** The interpreter or compiler that it needs. */
  readonly needs: string
  /** Builds the kid if needed, and returns its command. */
  readonly command: (t: Test) => string
  /**
   * The request and the expected response. A kid that closes with unread data would reset its
   * client.
   */
  readonly request?: string
  readonly response: RegExp
  /** The conformance cases to run, if all would take too long. */
  readonly only?: string
}

const kids: Record<string, Kid> = {
  'examples/kid-python/kid.py': {
    needs: 'python3',
    command: () => commandOf('examples/kid-python/kid.py').kid,
    request: 'hello\n',
    response: /^hello\n$/,
  },
  'examples/kid-perl/kid.pl': {
    needs: 'perl',
    command: () => commandOf('examples/kid-perl/kid.pl').kid,
    response: /^\w{3} \w{3} .* \d{4}\n$/,
  },
  'examples/kid-c/kid.c': {
    needs: 'cc',
    command(t) {
      const { before, kid } = commandOf('examples/kid-c/kid.c')
      const binaryPath = join(t.testdir({}), 'kid')
      execFileSync('/bin/sh', ['-c', `${before} -Wextra -Werror`.replace(kid, binaryPath)], {
        cwd: root,
        stdio: 'pipe',
      })
      return binaryPath
    },
    request: 'hello\n',
    response: /^hello\n$/,
  },
  'the kid on docs/reference/protocol.md': {
    needs: 'python3',
    command(t) {
      const textAfterMarker =
        readRepoFile('docs/reference/protocol.md').split('<!-- file: kid.py -->\n')[1] ?? ''
      const code = /^```python\n(.*?)^```$/ms.exec(textAfterMarker)?.[1] ?? ''
      return `python3 ${join(t.testdir({ 'kid.py': code }), 'kid.py')}`
    },
    response: /^hello from Python\n$/,
    only: 'a client',
  },
}

for (const [name, { needs, command, request, response, only = '' }] of Object.entries(kids)) {
  test(`${name} passes conform and serves clients`, { skip: skipIfMissing(needs) }, async (t) => {
    const options = { kid: command(t), kids: 1, chdir: root }
    const results: CaseResult[] = []
    for await (const result of runConformanceCases(parseOptions(options), conformOptions, only)) {
      results.push(result)
    }
    t.strictSame(
      results.filter(({ outcome }) => outcome === 'FAIL'),
      [],
    )
    t.equal(results.length, cases.filter(({ title }) => title.includes(only)).length)
    const skipped = results.filter(({ outcome }) => outcome === 'skip')
    t.ok(skipped.every(({ remark }) => /one slot|SLOTS (next|pings)/.test(remark ?? '')))

    const served = new TestServer(options)
    try {
      await withTimeout(served.server.start(), 'the server to start', 30_000)
      for (let i = 0; i < 3; i++) {
        const client = request === undefined ? {} : { send: request, halfClose: true }
        const { result, text } = await served.exchange(client)
        t.equal(result, 'ok')
        t.match(text, response)
      }
      await withTimeout(served.server.stop(), 'the server to stop')
      await served.assertCounters(t, { accepted: 3, done: 3, lost: 0, kills: {} })
    } finally {
      await served.close(t)
    }
  })
}

test('example kids: each has at most 80 lines, and starts with the command that runs it', async (t) => {
  for (const path of Object.keys(kids).filter((name) => name.startsWith('examples/'))) {
    t.ok(readRepoFile(path).split('\n').length <= 80, `${path} has under 80 lines`)
    t.ok(commandOf(path).kid, `${path} opens with the command to run`)
  }
})
