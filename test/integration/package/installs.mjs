/**
 * `npm run suite -- installs`: installs the packed package with each package manager under each
 * supported Node.js version, and serves a client with the manual's first handler. It packs first
 * unless a tarball is given as the argument. With the argument `git`, it installs the last commit
 * from git, which takes minutes per manager. With `readme`, it runs the install commands of the
 * README and of install.md as written, on the last commit.
 */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import pTimeout from 'p-timeout'

const nodeVersions = process.env.NODES?.split(',') ?? ['20', '22', '24', '26']

/**
 * For each package manager: its npm package, its executable, its install command and its exec
 * command.
 */
const managers = {
  'npm 11': ['npm@11', 'npm/bin/npm-cli.js', ['install'], ['exec', '--']],
  'npm 12': ['npm@12', 'npm/bin/npm-cli.js', ['install'], ['exec', '--']],
  'pnpm 12': ['pnpm@12', 'pnpm/pnpm', ['add'], ['exec']],
  'yarn 1': ['yarn@1', 'yarn/bin/yarn.js', ['add'], ['run', '--silent']],
  'yarn 4': ['@yarnpkg/cli-dist@4', '@yarnpkg/cli-dist/bin/yarn.js', ['add'], ['run']],
}

const timeoutMinutes = 10
const readme = readFileSync('README.md', 'utf8')
const [registry, cafile] = ['registry', 'cafile'].map((key) =>
  execFileSync('npm', ['config', 'get', key], { encoding: 'utf8' }).trim(),
)

/** Points the package managers to npm's registry, and keeps their caches in `cwd`. */
function managerEnvironment(cwd) {
  return {
    ...process.env,
    // `npm run --silent` passes its log level on, which would hide the messages that we check.
    npm_config_loglevel: undefined,
    YARN_NPM_REGISTRY_SERVER: registry,
    YARN_REGISTRY: registry,
    ...(cafile !== 'null' && { YARN_HTTPS_CA_FILE_PATH: cafile }),
    YARN_ENABLE_TELEMETRY: '0',
    // yarn 1 caches packages by name and version, even if the tarball has changed.
    YARN_CACHE_FOLDER: join(cwd, 'yarn-cache'),
    YARN_GLOBAL_FOLDER: join(cwd, 'yarn-global'),
    // Otherwise yarn refuses to create a new lock file in CI.
    YARN_ENABLE_IMMUTABLE_INSTALLS: '0',
    pnpm_config_store_dir: join(cwd, 'pnpm-store'),
    pnpm_config_update_notifier: 'false',
  }
}

/**
 * Installs a tool from the registry, once and outside the project, and returns the path of its
 * executable.
 */
function installTool(packageSpec, file) {
  const folder = join(tmpdir(), 'preforkd-tools', packageSpec.replace('/', '-'))
  const path = join(folder, 'node_modules', file)
  if (!existsSync(path)) {
    mkdirSync(folder, { recursive: true })
    execFileSync('npm', ['install', '--loglevel=error', '--prefix', folder, packageSpec])
  }
  return path
}

/** Runs a command and returns its output. Throws if it fails. */
async function run(command, args, options) {
  const started = spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = Promise.all([text(started.stdout), text(started.stderr), once(started, 'exit')])
  const [out, err, [code]] = await pTimeout(ended, { milliseconds: timeoutMinutes * 60_000 })
  if (code !== 0) throw new Error(`${args.join(' ')}: ${code}\n${out}${err}`)
  return out + err
}

/** Starts the server as a user would, and returns the response that a client gets. */
async function serve(command, args, { cwd, env }) {
  const path = join(cwd, 's')
  const flags = ['preforkd', '--handler', './h.mjs', '--kids', '1', '--listen', `unix:${path}`]
  // Use a separate process group, because some managers do not forward signals.
  const stdio = ['ignore', 'ignore', 'pipe']
  const server = spawn(command, [...args, ...flags], { cwd, env, stdio, detached: true })
  const up = new Promise((resolve) => {
    let output = ''
    server.stderr.on('data', (bytes) => {
      output += bytes
      if (output.includes('ready: ')) resolve(undefined)
    })
    server.once('close', () => resolve(`no server: ${output}`))
  })
  try {
    const failure = await pTimeout(up, { milliseconds: 60_000 })
    return failure ?? (await pTimeout(text(connect(path)), { milliseconds: 30_000 }))
  } finally {
    if (server.exitCode === null && server.signalCode === null) {
      const ended = once(server, 'close')
      process.kill(-server.pid, 'SIGTERM')
      await ended
    }
  }
}

/** Creates a project without dependencies that contains the manual's first handler. */
function writeProject(folder) {
  const page = readFileSync('docs/reference/handlers.md', 'utf8')
  const [, example = ''] = /<!-- file: h\.mjs -->\n```js\n(.*?)```/s.exec(page) ?? []
  writeFileSync(join(folder, 'h.mjs'), example)
  writeFileSync(join(folder, 'package.json'), '{ "name": "app", "private": true }\n')
}

const classifyResponse = (answer) =>
  /^hello from kid/.test(answer) ? 'serves' : `answers ${JSON.stringify(answer)}`

async function installAndServe(name, node, source, flags) {
  const [packageSpec, file, add, exec] = managers[name]
  const program = installTool(packageSpec, file)
  const isScript = program.endsWith('.js')
  const [command, first] = isScript ? [node, [program]] : [program, []]
  const cwd = mkdtempSync(join(tmpdir(), 'preforkd-'))
  const env = {
    ...managerEnvironment(cwd),
    PATH: [dirname(node), process.env.PATH].join(delimiter),
  }
  try {
    writeProject(cwd)
    writeFileSync(join(cwd, 'yarn.lock'), '')
    // Otherwise pnpm skips the package's scripts and warns that this setting is missing.
    writeFileSync(join(cwd, 'pnpm-workspace.yaml'), `allowBuilds:\n  "preforkd@${source}": true\n`)
    const installSpec = name === 'yarn 4' ? `preforkd@${source}` : source
    const output = await run(command, [...first, ...add, ...flags, installSpec], { cwd, env })
    const warning = output.split('\n').find((line) => /gyp|preforkd.*(script|build)/i.test(line))
    if (warning !== undefined && source.startsWith('file:')) return `warns: ${warning}`
    return classifyResponse(await serve(command, [...first, ...exec], { cwd, env }))
  } catch (error) {
    return String(error.message)
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
}

/** Installs from git with each manager, under Node.js 22, which all of them support. */
async function testGitInstalls() {
  const commit = execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8' }).trim()
  const node = installTool('node@22', 'node/bin/node')
  for (const name of Object.keys(managers)) {
    if (name === 'yarn 4') continue // It cannot install from a local git repository.
    const flags = name === 'npm 12' ? ['--allow-git=root'] : []
    const outcome = await installAndServe(name, node, `git+file://${resolve('.')}#${commit}`, flags)
    if (outcome !== 'serves') process.exitCode = 1
    console.log(`from git, ${name}: ${outcome}`)
  }
}

/** The managers of the README's commands. Exact versions, so that a new release cannot fail CI. */
const readmeManagers = ['pnpm@12.30.1', '@yarnpkg/cli-dist@4.19.0']

/** The command that runs an installed preforkd, given the command that has installed it. */
function execCommandAfter(installCommand) {
  if (installCommand.includes('--global')) return ['env']
  const [manager] = installCommand.split(' ')
  // With --no, npx does not fall back to a package of that name in the registry.
  return manager === 'npm' ? ['npx', '--no', '--'] : [manager, 'exec']
}

/**
 * Turns the tarball in `clone` into a repository whose `prepare` script only moves the build into
 * place. It shows that pnpm may run that script, without two more builds. `installs git` does those.
 */
async function createPrebuiltRepository(clone, cwd) {
  mkdirSync(cwd)
  const sh = (line) => run('sh', ['-c', line, 'sh', clone], { cwd })
  await sh('tar -xzf "$1"/preforkd-*.tgz --strip-components=1 && mv dist built')
  const file = join(cwd, 'package.json')
  const { devDependencies: _, ...manifest } = JSON.parse(readFileSync(file, 'utf8'))
  const scripts = { prepare: 'test -d dist || mv built dist' }
  writeFileSync(file, JSON.stringify({ ...manifest, scripts }))
  await sh('git init -q && git add . && git -c user.name=test -c user.email= commit -qm prebuilt')
  return cwd
}

/**
 * Runs each install command in a new project, which must then serve, and the other commands in a
 * clone. Everything is installed below one temporary folder.
 */
async function testReadmeCommands() {
  const commands = readFileSync('docs/reference/install.md', 'utf8').match(/(?<=^ {4}).+/gm) ?? []
  const isInstallCommand = (command) => /^(npm install|pnpm add|yarn add) /.test(command)
  if (!commands.includes(/(?<=^ {4})npm install .+/m.exec(readme)?.[0]))
    throw new Error("install.md lacks the README's install command")
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-'))
  const tools = join(folder, 'tools')
  // Restore a user's PATH: `npm run` adds the executables of our own dependencies to it.
  const path = process.env.PATH.split(delimiter).filter((each) => !each.includes('node_modules'))
  const environmentFor = (cwd) => ({
    ...managerEnvironment(cwd),
    PATH: [join(cwd, 'global/bin'), join(tools, 'node_modules/.bin'), ...path].join(delimiter),
    npm_config_prefix: join(cwd, 'global'),
  })
  const report = (command, outcome, expected, startedAt) => {
    if (outcome !== expected) process.exitCode = 1
    console.log(`${command}: ${outcome} (${Math.round((Date.now() - startedAt) / 1_000)} s)`)
  }
  try {
    const clone = join(folder, 'preforkd')
    const type = (command, cwd, repository = clone) =>
      run('sh', ['-c', command.replaceAll(/\bURL\b/g, pathToFileURL(repository).href)], {
        cwd,
        env: environmentFor(cwd),
      })
    await run('git', ['clone', '--quiet', '.', clone])
    await run('npm', ['install', '--prefix', tools, ...readmeManagers])
    for (const command of commands) if (!isInstallCommand(command)) await type(command, clone)
    const prebuilt = await createPrebuiltRepository(clone, join(folder, 'prebuilt'))
    for (const command of commands.filter(isInstallCommand)) {
      const startedAt = Date.now()
      const cwd = mkdtempSync(join(folder, 'app-'))
      writeProject(cwd)
      await type(command, cwd, command.startsWith('pnpm') ? prebuilt : clone)
      const [program, ...args] = execCommandAfter(command)
      const response = await serve(program, args, { cwd, env: environmentFor(cwd) })
      report(command, classifyResponse(response), 'serves', startedAt)
    }
    const startedAt = Date.now()
    const globalCommand = 'npm install --global --allow-git=root git+URL'
    const outcome = await type(globalCommand, mkdtempSync(join(folder, 'app-'))).then(
      () => 'succeeds, although install.md says that it cannot',
      ({ message }) => (message.includes('npm ci && npm pack') ? 'says what to type' : message),
    )
    report(globalCommand, outcome, 'says what to type', startedAt)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

const argument = process.argv[2]
if (argument === 'git' || argument === 'readme') {
  await (argument === 'git' ? testGitInstalls() : testReadmeCommands())
  process.exit()
}
const [packed] = argument
  ? []
  : JSON.parse(execFileSync('npm', ['pack', '--json'], { encoding: 'utf8' }))
const tarball = `file:${resolve(argument ?? packed.filename)}`
for (const version of nodeVersions) {
  const node = installTool(`node@${version}`, 'node/bin/node')
  for (const name of Object.keys(managers)) {
    for (const flags of [[], ['--ignore-scripts']]) {
      if (name === 'yarn 4' && flags.length > 0) continue // It has no --ignore-scripts flag.
      if (name === 'npm 12' && version === '20') continue // It needs Node.js 22.
      const outcome = await installAndServe(name, node, tarball, flags)
      if (outcome !== 'serves') process.exitCode = 1
      console.log(`Node.js ${version}, ${[name, ...flags].join(' ')}: ${outcome}`)
    }
  }
}
