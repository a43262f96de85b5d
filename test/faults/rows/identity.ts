/** Group G: the user that kids run as, and what they must not inherit from root. */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { foreign } from '../kids.js'
import { foreignKids, neverStarts } from '../reasons.js'
import type { Row } from '../row.js'

function entry(pid: number, name: string): string {
  const status = readFileSync(`/proc/${pid}/status`, 'latin1')
  return new RegExp(`^${name}:\\s*(.*?)\\s*$`, 'm').exec(status)?.[1] ?? ''
}

export const identity: readonly Row[] = [
  {
    number: 86,
    group: 'G',
    fault: "root's environment would make kids load untrusted code",
    inject: 'NODE_OPTIONS, LD_LIBRARY_PATH and 100 kB of another variable; user nobody',
    needs: ['kids of another user'],
    async run(bed) {
      const server = await bed.command(['--kids', '1', '--user', 'nobody'], {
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
    without: foreignKids,
    async run(bed) {
      const server = await bed.serve({
        ...foreign('python3', 'holds-its-pipes.py'),
        ...{ kids: 2, user: 'nobody' },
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
    async run(bed) {
      const [, uid, gid] = /^nobody:[^:]*:(\d+):(\d+):/m.exec(
        readFileSync('/etc/passwd', 'latin1'),
      ) as unknown as [string, string, string]
      const server = await bed.command(['--kids', '2', '--user', 'nobody'])
      for (const kid of server.kids) {
        assert.equal(entry(kid, 'Uid'), Array(4).fill(uid).join('\t'))
        assert.equal(entry(kid, 'Gid'), Array(4).fill(gid).join('\t'))
        assert.equal(entry(kid, 'Groups'), gid)
        for (const name of ['CapInh', 'CapPrm', 'CapEff', 'CapAmb']) {
          assert.match(entry(kid, name), /^0+$/, name)
        }
        assert.equal(entry(kid, 'NoNewPrivs'), '1')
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
    async run(bed) {
      const prefix = ['setpriv', '--bounding-set=-kill', '--inh-caps=-kill', '--']
      const server = await bed.serve({ kids: 2, user: 'nobody' }, { prefix })
      assert.equal(await server.client().ended, 'ok')
      await server.ask('resize', -1)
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
    without: neverStarts,
    async run(bed) {
      const codes = [1, 2, 3]
      await bed.refused(['--user', 'no-such-user'], codes, /user "no-such-user" is not known/)
      await bed.refused(['--user', 'root'], codes, /is root, which is not allowed/)
      await bed.refused(['--user', '12345'], codes, /user 12345 has no primary group/)
      // Root without CAP_SETGID, as in a user namespace, so setgroups is denied.
      const powerless = ['setpriv', '--bounding-set=-setgid', '--inh-caps=-setgid', '--']
      await bed.refused(['--user', 'nobody'], codes, /preforkd: /, { prefix: powerless })
    },
  },
]
