/** Group G: the user that kids run as, and what they must not inherit from root. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { foreignKidOptions } from '../kids.js'
import type { Row } from '../row.js'
import { skipForForeignKids, skipIfNeverStarts } from '../skip-reasons.js'

function procStatusField(pid: number, name: string): string {
  const status = readFileSync(`/proc/${pid}/status`, 'latin1')
  return new RegExp(`^${name}:\\s*(.*?)\\s*$`, 'm').exec(status)?.[1] ?? ''
}

export const identityRows: readonly Row[] = [
  {
    number: 86,
    group: 'G',
    fault: "root's environment would make kids load untrusted code",
    inject: 'NODE_OPTIONS, LD_LIBRARY_PATH and 100 kB of another variable; user nobody',
    needs: ['kids of another user'],
    async run(testBed) {
      const server = await testBed.startCli(['--kids', '1', '--user', 'nobody'], {
        env: {
          NODE_OPTIONS: '--no-deprecation',
          LD_LIBRARY_PATH: '/nowhere',
          MUCH: 'x'.repeat(100_000),
        },
      })
      for (const kid of server.kids) {
        const environment = readFileSync(`/proc/${kid}/environ`, 'latin1')
        assert.ok(
          !/(^|\0)(NODE_OPTIONS|LD_\w+)=/.test(environment),
          'kids inherit neither NODE_OPTIONS nor LD_*',
        )
        assert.match(environment, /\0?MUCH=x{100000}\0/)
      }
      assert.equal(await server.client().ended, 'ok')
    },
  },
  {
    number: 115,
    group: 'G',
    fault: 'a kid of another user keeps its pipes locked',
    inject: 'a blocking sendfile from an idle socket into every pipe that the parent reads',
    needs: ['kids of another user', 'python3', 'guarded pipes'],
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const server = await testBed.serve({
        ...foreignKidOptions('python3', 'holds-its-pipes.py'),
        kids: 2,
        user: 'nobody',
        // That kid ignores `leave`. Unless it misses an order first, only this timeout ends it.
        stopTimeout: 5_000,
      })
      await server.logged(/^held$/, 2)
      for (let i = 0; i < 5; i++) assert.equal(await server.client().ended, 'ok')
    },
  },
  {
    number: 87,
    group: 'G',
    fault: 'kids of another user must keep no root privileges',
    inject: 'user nobody: uids, gids, groups, capabilities, new privileges in /proc',
    needs: ['kids of another user'],
    quick: true,
    async run(testBed) {
      const [, uid, gid] = /^nobody:[^:]*:(\d+):(\d+):/m.exec(
        readFileSync('/etc/passwd', 'latin1'),
      ) as unknown as [string, string, string]
      const server = await testBed.startCli(['--kids', '2', '--user', 'nobody'])
      for (const kid of server.kids) {
        assert.equal(procStatusField(kid, 'Uid'), Array(4).fill(uid).join('\t'))
        assert.equal(procStatusField(kid, 'Gid'), Array(4).fill(gid).join('\t'))
        assert.equal(procStatusField(kid, 'Groups'), gid)
        for (const name of ['CapInh', 'CapPrm', 'CapEff', 'CapAmb']) {
          assert.match(procStatusField(kid, name), /^0+$/, name)
        }
        assert.equal(procStatusField(kid, 'NoNewPrivs'), '1')
      }
      assert.equal(await server.client().ended, 'ok')
    },
  },
  {
    number: 121,
    group: 'G',
    fault: 'the parent may not signal its kids',
    inject: 'kids of another user, a parent without CAP_KILL, and a quick stop',
    needs: ['kids of another user', 'setpriv'],
    async run(testBed) {
      const prefix = ['setpriv', '--bounding-set=-kill', '--inh-caps=-kill', '--']
      const server = await testBed.serve({ kids: 2, user: 'nobody' }, { prefix })
      assert.equal(await server.client().ended, 'ok')
      await server.sendCommand('resize', -1)
      assert.equal(await server.client().ended, 'ok')
      await server.stop(false)
      assert.equal(server.exit, 0)
    },
  },
  {
    number: 88,
    group: 'G',
    fault: 'kids cannot switch to the requested user',
    inject: 'an unknown user, root, a uid without a group, and a parent without CAP_SETGID',
    needs: ['kids of another user', 'setpriv'],
    skipColumns: skipIfNeverStarts,
    async run(testBed) {
      const codes = [1, 2, 3]
      await testBed.assertStartFails(
        ['--user', 'no-such-user'],
        codes,
        /user "no-such-user" does not exist/,
      )
      await testBed.assertStartFails(['--user', 'root'], codes, /is root, which is not allowed/)
      await testBed.assertStartFails(['--user', '12345'], codes, /user 12345 has no primary group/)
      // Root without CAP_SETGID, as in a user namespace, so setgroups is denied.
      const withoutSetgid = ['setpriv', '--bounding-set=-setgid', '--inh-caps=-setgid', '--']
      await testBed.assertStartFails(['--user', 'nobody'], codes, /preforkd: /, {
        prefix: withoutSetgid,
      })
    },
  },
]
