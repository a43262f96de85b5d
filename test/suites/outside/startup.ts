/** Scenarios for the units that `preforkd startup` installs, under a real systemd. */

import { strict as assert } from 'node:assert'
import {
  readTutorialSteps,
  stepSeparator,
  toScript,
} from '../../integration/docs/tutorial-steps.js'
import { waitUntil } from '../../support/harness/processes.js'
import { LoadClients } from './clients.js'
import { systemdRootfs } from './debian-rootfs.js'
import { type Outcome, runUnderLoad, type Scenario } from './scenario.js'
import { SystemdContainer } from './systemd-container.js'

const userId = 1000
/** Node.js is only here, as with nvm. */
const nodeDirectory = '/home/app/.nvm/versions/node/current/bin'

/**
 * Creates a user, and takes Node.js off systemd's search path. The tree has no PAM modules, so the
 * user's systemd gets its runtime directory from the unit.
 */
const setupScript = `
  echo 'app:x:${userId}:${userId}::/home/app:/bin/bash' >> /etc/passwd
  echo 'app:x:${userId}:' >> /etc/group
  mkdir -p ${nodeDirectory} /etc/systemd/system/user@.service.d
  chown -R app:app /home/app
  touch ${nodeDirectory}/node
  mount --bind /usr/local/bin/node ${nodeDirectory}/node
  umount /usr/local/bin/node && rm /usr/local/bin/node
  printf '[Service]\\nPAMName=\\nEnvironment=XDG_RUNTIME_DIR=/run/user/%%i\\n' \\
    > /etc/systemd/system/user@.service.d/no-pam.conf
  systemctl daemon-reload`

/** Someone who is logged in to the container. */
class Login {
  readonly container: SystemdContainer
  readonly isRoot: boolean

  constructor(container: SystemdContainer, isRoot: boolean) {
    this.container = container
    this.isRoot = isRoot
  }

  /** Runs a script in the home directory, and returns its stdout. Throws if it fails. */
  run(script: string): Promise<string> {
    const path = `PATH=${nodeDirectory}:/usr/local/bin:/usr/bin`
    const userEnv = ['HOME=/home/app', 'USER=app', `XDG_RUNTIME_DIR=/run/user/${userId}`]
    return this.isRoot
      ? this.container.execAs(0, [path, 'HOME=/root'], script)
      : this.container.execAs(userId, [path, ...userEnv], script)
  }

  systemctl(args: string): Promise<string> {
    return this.run(`systemctl ${this.isRoot ? '' : '--user'} ${args}`)
  }

  /** Runs the command that `preforkd logs` recommends in a directory. */
  async readJournal(directory: string): Promise<string> {
    const hint = await this.run(`cd ${directory}; preforkd logs 2>&1 || true`)
    const [, sudo, command] = /: run (sudo )?(journalctl .*)/.exec(hint) ?? []
    assert.ok(command, hint)
    return sudo ? this.container.exec('sh', '-c', command) : this.run(command)
  }

  /** Starts the enabled units, as a boot does, and waits for one of them. */
  async boot(unit: string): Promise<void> {
    const args = this.isRoot ? ['start', 'multi-user.target'] : ['restart', `user@${userId}`]
    await this.container.exec('systemctl', ...args)
    const isActive = () => this.systemctl(`is-active ${unit}`).then(Boolean, () => false)
    await waitUntil(isActive, `${unit} to be active`)
  }
}

/** The directory and the argument need every kind of escape in a unit file. */
const project = `"$HOME/my shop 100%"`
const appArgument = `'a "b" $C %d \\e'`
const unit = 'preforkd-my-shop-100.service'

const appSource = (port: number) => `
  import { createServer } from "node:http"
  createServer((_, response) => response.end(process.argv[2])).listen(${port}, "127.0.0.1")`

const list = JSON.stringify(['api', 'web'].map((name) => ({ name, app: `${name}.mjs`, kids: 2 })))

/** Installs a unit, boots, and checks reloads that succeed and fail while clients are served. */
async function testUnit(login: Login, isList: boolean, startLoad: () => LoadClients) {
  const inProject = (script: string) => login.run(`cd ${project}; ${script}`)
  await login.run(`mkdir ${project}`)
  await inProject(`echo '${appSource(3000)}' > api.mjs; echo '${appSource(3001)}' > web.mjs`)
  if (isList) await inProject(`echo '${list}' > preforkd.config.json`)
  const install = `preforkd startup --install ${isList ? '' : `--kids 2 api.mjs ${appArgument}`}`
  // A second run replaces the unit.
  const advice = await inProject(`${install}; ${install}`)
  assert.equal(advice.includes('enable-linger app'), !login.isRoot, advice)
  await assert.rejects(
    login.run(`preforkd startup --install --unit ${unit} ${project}/api.mjs`),
    /is not preforkd's unit for this directory/,
  )
  await login.boot(unit)
  const body = await (await fetch('http://127.0.0.1:3000')).text()
  assert.equal(body, isList ? '' : appArgument.slice(1, -1))
  const clients = startLoad()
  const reload = async () => {
    await clients.waitForResponses(50, 'answers')
    await login.systemctl(`reload ${unit}`)
  }
  await reload()
  await inProject('mv api.mjs good.mjs; echo "a fault" > api.mjs')
  await assert.rejects(reload(), /Job for .* failed/)
  await inProject('mv good.mjs api.mjs')
  await reload()
  if (!isList) {
    const readMainPid = () => login.systemctl(`show --value --property MainPID ${unit}`)
    const oldPid = await readMainPid()
    await inProject('preforkd ctl upgrade')
    await waitUntil(async () => (await readMainPid()) !== oldPid, 'the new main process')
    await reload()
  }
  assert.match(await login.readJournal(project), /ready: 2 kids/)
  assert.equal(await login.systemctl(`show --value --property NRestarts ${unit}`), '0\n')
  await clients.end()
  await login.systemctl(`stop ${unit}`)
  assert.equal(await login.systemctl(`show --value --property Result ${unit}`), 'success\n')
  assert.match(await login.readJournal(project), /ready: 2 kids/)
  const errors = await login.container.exec('journalctl', '--priority=err', '--output=cat')
  assert.match(errors, /^\{"level":50,.*reload.*\}$/m)
  assert.match(errors, /^preforkd: /m)
  assert.doesNotMatch(errors, /^<\d>|"level":[34]0/m)
  return { seen: 'starts at boot; a broken app fails the reload; logs names journalctl' }
}

/** The tree has neither curl nor sudo. Root has already run the one command that needs sudo. */
const tutorialPrelude = `
  curl() { node -e 'fetch(process.argv[1]).then((r) => r.text()).then((t) => console.log(t.trim()))' "$2"; }
  sudo() { :; }\n`

async function testTutorial(login: Login, startLoad: () => LoadClients): Promise<Outcome> {
  await login.container.exec('loginctl', 'enable-linger', 'app')
  // Debian's installer creates this directory. The other scenarios have a journal in memory.
  await login.container.exec('sh', '-c', 'mkdir -p /var/log/journal; journalctl --flush')
  const steps = readTutorialSteps()
  const outputs = (await login.run(tutorialPrelude + toScript(steps))).split(stepSeparator)
  for (const [index, { output }] of steps.entries()) assert.match(outputs[index] ?? '', output)
  await login.boot('preforkd-shop')
  const clients = startLoad()
  await login.run('cd shop; ln -sfn releases/2 current; preforkd reload shop')
  await login.run('preforkd rollback shop')
  await clients.waitForResponses(50, 'answers')
  assert.match(await login.readJournal('shop'), /ready: 2 kids/)
  return { seen: `${steps.length} steps print what the page shows` }
}

/** `start NAME` must not bypass the unit, wherever the log goes and however the server is defined. */
async function testStartByName(login: Login, startLoad: () => LoadClients): Promise<Outcome> {
  const inProject = (script: string) => login.run(`cd ${project}; ${script}`)
  await login.run(`mkdir ${project}`)
  await inProject(`echo '${appSource(3000)}' > api.mjs; cp api.mjs shop.js`)
  const server = { name: 'shop', app: 'api.mjs', kids: 1 }
  const withFile = { ...server, logFile: 'shop.log' }
  const advice = new RegExp(`type systemctl ${login.isRoot ? '' : '--user '}start ${unit}`)
  for (const config of [server, withFile, [withFile]]) {
    await inProject(`echo '${JSON.stringify(config)}' > preforkd.config.json`)
    await inProject(`preforkd startup --install --unit ${unit}`)
    await login.systemctl(`start ${unit}`)
    if (config === withFile) await inProject('preforkd ctl upgrade')
    await inProject('preforkd stop shop')
    await login.systemctl(`stop ${unit}`)
    await assert.rejects(inProject('preforkd start shop'), advice)
    await assert.rejects(login.run('preforkd start -d shop'), advice)
    await inProject('rm -f shop.js')
  }
  const unitFile = await login.systemctl(`show --value --property FragmentPath ${unit}`)
  await login.systemctl(`disable ${unit}`)
  await login.run(`rm ${unitFile}`)
  await login.systemctl('daemon-reload')
  await inProject('preforkd start -d shop')
  await startLoad().waitForResponses(50, 'answers')
  return { seen: 'start NAME names systemctl, until the unit is removed' }
}

function createScenario(
  name: string,
  title: string,
  isRoot: boolean,
  test: (login: Login, startLoad: () => LoadClients) => Promise<Outcome>,
): Scenario {
  return {
    name: `startup/${name}`,
    title,
    needs: ['nsenter', 'apt-get', 'dpkg-deb'],
    testsPreforkd: true,
    prepare: systemdRootfs,
    async run({ rate, atEnd }) {
      const container = new SystemdContainer(systemdRootfs())
      atEnd(() => container.end())
      await container.boot()
      await container.exec('bash', '-ec', setupScript)
      if (!isRoot) await container.exec('systemctl', 'start', `user@${userId}.service`)
      const to = [{ kind: 'tcp', name: 'web', host: '127.0.0.1', port: 3000 }] as const
      let clients: LoadClients | undefined
      const outcome = await test(new Login(container, isRoot), () => {
        clients = new LoadClients({ to, rate, seconds: 180, keepAlive: false })
        return clients
      })
      assert.ok(clients)
      return runUnderLoad(clients, [], async () => outcome)
    },
  }
}

export const startupScenarios: readonly Scenario[] = [
  ...['system', 'user'].flatMap((scope) =>
    ['server', 'list'].map((kind) =>
      createScenario(
        `${scope}-${kind}`,
        `preforkd startup: a ${scope} unit for a ${kind}`,
        scope === 'system',
        (login, startLoad) => testUnit(login, kind === 'list', startLoad),
      ),
    ),
  ),
  ...['system', 'user'].map((scope) =>
    createScenario(
      `${scope}-by-name`,
      `preforkd start NAME: the server of a ${scope} unit`,
      scope === 'system',
      testStartByName,
    ),
  ),
  createScenario('tutorial', 'the tutorial, as an ordinary user', false, testTutorial),
]
