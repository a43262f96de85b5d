/** Resolving the kids' user against a fake user database: names, ids, groups and every error. */

import { test } from 'tap'
import {
  findGroup,
  findUser,
  parseId,
  supplementaryGroupsOf,
  systemUserDatabase,
  type UserDatabase,
} from '../../../src/system/processes/accounts.js'
import {
  type IdentityOptions,
  identityOf,
  lookUpIdentity,
  rootKidsWarning,
} from '../../../src/system/processes/identity.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { usageErrorOf } from '../options/usage-error.js'
import { errnoError, fakeFiles } from './fakes.js'

const passwd = `root:x:0:0:root:/root:/bin/bash
toor:x:0:0:another root:/root:/bin/sh
+@netgroup
www:x:33:33:web:/var/www:/usr/sbin/nologin
bare:x:34:35:::
bad:x:4294967295:1::/:/bin/sh
short:x:36
`

const group = `root:x:0:
# www:x:99:www
www:x:33:
adm:x:4:syslog,www
ssl:x:103:postgres,www,bare
almost:x:104:wwww
web:x:200:
bad:x:-1:www
`

/** The lookup tools' output for accounts that are not in /etc. */
const toolOutput: Record<string, string> = {
  'getent passwd far': 'far:*:5000:5001:Far Away:/home/far:/bin/zsh\n',
  'id -P far': 'far:*:5000:5001::0:0:Far Away:/home/far:/bin/zsh\n',
  'getent passwd 5000': 'far:*:5000:5001:Far Away:/home/far:/bin/zsh\n',
  'id -P 5000': 'far:*:5000:5001::0:0:Far Away:/home/far:/bin/zsh\n',
  'id -G far': '5001 5002 33\n',
  'getent group farers': 'farers:*:5002:far\n',
}

function fakeAccounts(uid = 0, gid = uid): UserDatabase {
  return {
    uid,
    gid,
    readEtcFile: (name) => (name === 'passwd' ? passwd : group),
    runLookupCommand: (program, ...args) => toolOutput[[program, ...args].join(' ')] ?? '',
  }
}

const lookUp = (options: IdentityOptions, uid?: number, gid?: number) =>
  lookUpIdentity(options, fakeAccounts(uid, gid))

const wwwIdentity = {
  uid: 33,
  gid: 33,
  groups: [33, 4, 103],
  name: 'www',
  homeDirectory: '/var/www',
  shell: '/usr/sbin/nologin',
  differsFromParent: true,
}

const farIdentity = {
  uid: 5000,
  gid: 5001,
  groups: [5001, 5002, 33],
  name: 'far',
  homeDirectory: '/home/far',
  shell: '/bin/zsh',
  differsFromParent: true,
}

test('identity: a user is found by name or uid, with its primary group first', async (t) => {
  t.strictSame(lookUp({ user: 'www' }), wwwIdentity)
  t.strictSame(lookUp({ user: 33 }), wwwIdentity)
})

test('identity: group replaces the primary group and keeps the supplementary ones', async (t) => {
  t.strictSame(lookUp({ user: 'www', group: 'web' }), {
    ...wwwIdentity,
    gid: 200,
    groups: [200, 4, 103],
  })
  t.strictSame(lookUp({ user: 'www', group: 4 }), { ...wwwIdentity, gid: 4, groups: [4, 103] })
  t.strictSame(lookUp({ user: 'www', group: 777 }), {
    ...wwwIdentity,
    gid: 777,
    groups: [777, 4, 103],
  })
})

test('identity: an account without home or shell gets / and no shell', async (t) => {
  t.match(lookUp({ user: 'bare' }), {
    gid: 35,
    groups: [35, 103],
    homeDirectory: '/',
    shell: undefined,
  })
})

test('identity: accounts outside /etc are found with getent and id', async (t) => {
  t.strictSame(lookUp({ user: 'far' }), farIdentity)
  t.strictSame(lookUp({ user: 5000 }), farIdentity)
  const farers = { ...farIdentity, gid: 5002, groups: [5002, 33] }
  t.strictSame(lookUp({ user: 'far', group: 'farers' }), farers)
  t.strictSame(lookUp({ user: 'www', group: 'farers' })?.groups, [5002, 4, 103])
})

test('identity: an unknown uid is accepted together with a group', async (t) => {
  t.strictSame(lookUp({ user: 777, group: 888 }), {
    uid: 777,
    gid: 888,
    groups: [888],
    name: undefined,
    homeDirectory: '/',
    shell: undefined,
    differsFromParent: true,
  })
})

test("identity: without the user option, kids keep the parent's user", async (t) => {
  for (const uid of [0, 33]) t.equal(lookUp({}, uid), undefined)
  t.equal(lookUp({ group: 'www' }, 33), undefined, "the parent's own group may be given")
})

test('identity: naming the current user changes nothing', async (t) => {
  t.match(lookUp({ user: 'www' }, 33), { uid: 33, gid: 33, differsFromParent: false })
  t.strictSame(lookUp({ user: 'www' }, 33)?.groups, [])
  t.match(lookUp({ user: 'www', group: 33 }, 33), { differsFromParent: false })
  t.match(lookUp({ user: 'www' }, 33, 4), { gid: 4, differsFromParent: false })
  t.match(lookUp({ user: 777 }, 777), { differsFromParent: false })
})

for (const [options, uid, expectedError] of [
  [{ user: 'root' }, 0, /^user "root" is root, which is not allowed: omit /],
  [{ user: 'toor' }, 0, /^user "toor" is root/],
  [{ user: 0 }, 0, /^user 0 is root/],
  [{ user: 0, group: 33 }, 33, /^user 0 is root/],
  [
    { user: 'nobdy' },
    0,
    /^user "nobdy" does not exist on this system: use an existing name or a uid/,
  ],
  [{ user: 'bad' }, 0, /^user "bad" does not exist/],
  [{ user: 'short' }, 0, /^user "short" does not exist/],
  [{ user: '+@netgroup' }, 0, /^user "\+@netgroup" does not exist/],
  [
    { user: 'www', group: 'wbe' },
    0,
    /^group "wbe" does not exist on this system: use an existing name or a gid/,
  ],
  [{ user: 'www', group: 'bad' }, 0, /^group "bad" does not exist/],
  [{ user: 777 }, 0, /^user 777 has no primary group on this system: set group too$/],
  [{ group: 'www' }, 0, /^group requires user: otherwise kids would still run as root$/],
  [{ group: 'wbe' }, 33, /^group "wbe" does not exist/],
  [{ group: 'adm' }, 33, /^group "adm" is not the group that preforkd runs as \(gid 33\): only/],
  [
    { user: 'www' },
    1000,
    /^user "www" is not the user who started preforkd \(uid 1000\): only root can/,
  ],
  [{ user: 777 }, 1000, /^user 777 is not the user who started preforkd/],
  [{ user: 'www', group: 'adm' }, 33, /^group "adm" is not the group that preforkd runs as/],
] as const) {
  test(`identity: as uid ${uid}, ${JSON.stringify(options)} is rejected`, async (t) => {
    t.match(
      usageErrorOf(() => lookUp(options, uid)),
      expectedError,
    )
  })
}

test('identityOf: caches the result per options object', async (t) => {
  const user = process.geteuid?.() === 0 ? 'nobody' : process.geteuid?.()
  const options = { user }
  const identity = identityOf(options)
  t.ok(identity?.uid)
  t.equal(identityOf(options), identity)
  t.not(identityOf({ ...options }), identity)
  t.strictSame(identityOf({ ...options }), identity)
})

test('rootKidsWarning: warns only for root without user', async (t) => {
  t.match(rootKidsWarning({}, 0), /^kids run as root, like their parent: set user to /)
  t.equal(rootKidsWarning({ user: 'www' }, 0), undefined)
  t.equal(rootKidsWarning({}, 33), undefined)
})

/** A database whose lookup tools print `output`, and that records how they were run. */
function recordLookups(output: string) {
  const commands: string[] = []
  const runLookupCommand = (...command: string[]) => {
    commands.push(command.join(' '))
    return output
  }
  return { commands, accounts: { ...fakeAccounts(), runLookupCommand } }
}

test('accounts: getent is not run for a local name, or for one that it would misinterpret', async (t) => {
  const { commands, accounts } = recordLookups('')
  for (const name of ['www', '--help', '4294967296', 'far']) {
    findUser(name, accounts)
    findGroup(name, accounts)
  }
  findUser(5000, accounts)
  t.strictSame(commands, ['getent passwd far', 'getent group far', 'getent passwd 5000'])
})

test('accounts: macOS, which has no getent, is queried with id', async (t) => {
  const { commands, accounts } = recordLookups(toolOutput['id -P far'] ?? '')
  const restore = replaceProperties(t, process, { platform: 'darwin' })
  const account = findUser('far', accounts)
  restore()
  t.strictSame(commands, ['id -P far'])
  t.match(account, {
    uid: 5000,
    gid: 5001,
    homeDirectory: '/home/far',
    shell: '/bin/zsh',
    isLocal: false,
  })
})

test('accounts: an entry needs seven fields, and a valid uid and gid', async (t) => {
  for (const line of ['far:*:1:1::/', 'far:*:x:1::/:/bin/sh', 'far:*:1:x::/:/bin/sh']) {
    t.equal(findUser('far', recordLookups(line).accounts), undefined, line)
  }
})

test('supplementaryGroupsOf: omits the primary group and what is not a gid', async (t) => {
  const account = { ...farIdentity, isLocal: false }
  t.strictSame(supplementaryGroupsOf(account, recordLookups('5001 7 x 0\n').accounts), [7, 0])
})

test('parseId: accepts decimal numbers below 2^32 - 1', async (t) => {
  t.strictSame(['0', '4294967294'].map(parseId), [0, 2 ** 32 - 2])
  for (const text of ['4294967295', '', '-1', '1e3', '0x1', ' 1', undefined]) {
    t.equal(parseId(text), undefined, String(text))
  }
})

test('systemUserDatabase: a missing file or tool gives empty text, and tools run with a fixed PATH', async (t) => {
  const accounts = systemUserDatabase()
  fakeFiles(t, { '/etc/passwd': passwd, '/etc/group': errnoError('ENOENT') })
  t.strictSame([accounts.readEtcFile('passwd'), accounts.readEtcFile('group')], [passwd, ''])
  // While coverage is measured, Node.js adds its variable to every child process.
  const coverageLine = `NODE_V8_COVERAGE=${process.env.NODE_V8_COVERAGE}\n`
  t.match(accounts.runLookupCommand('env').replace(coverageLine, ''), /^PATH=\/usr\/bin:[^\n]+\n$/)
  t.equal(accounts.runLookupCommand('preforkd-has-no-such-tool'), '')
})
