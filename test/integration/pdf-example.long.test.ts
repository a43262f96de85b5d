/** Runs the PDF example of docs/heavy-work.md with a real Chromium. */

import { readdirSync } from 'node:fs'
import t, { type Test } from 'tap'
import { readText, root } from '../docs-generator/pages.js'
import { sendRequest } from '../support/clients/http.js'
import { shortTempDirectory } from '../support/harness/addresses.js'
import { pollUntilEmpty } from '../support/harness/final-checks.js'
import { skipIfMissing } from '../support/harness/peers.js'
import { childPids, isAlive, killAll, signal } from '../support/harness/processes.js'
import { CliRun, runForStdout } from '../support/harness/run.js'

const options = { skip: skipIfMissing('chromium') }

const listDescendants = (pid: number): number[] =>
  childPids(pid).flatMap((child) => [child, ...listDescendants(child)])

/** Starts the example with the guide's command. */
async function startExample(t: Test) {
  const [, flags = ''] = /^npx preforkd (.*)$/m.exec(readText('docs/heavy-work.md')) ?? []
  const directory = shortTempDirectory(t)
  const control = ['--control', `${directory}/control`]
  const env = { PORT: '0', TMPDIR: directory }
  const server = new CliRun(t, [...flags.split(' '), ...control], { cwd: root, env })
  await server.ready()
  const kid = server.kids[0] as number
  return { server, control, directory, kid, browser: childPids(kid)[0] as number }
}

/** Four clients request at least 16 PDFs, and go on while `isBusy`. Asserts that all get theirs. */
async function requestPdfs(t: Test, server: CliRun, isBusy = () => false): Promise<void> {
  const answers: string[] = []
  let sentCount = 0
  const runClient = async () => {
    while (sentCount++ < 16 || isBusy()) {
      const { failed, status, text } = await sendRequest(server.address(), '/?name=Ada')
      answers.push(failed ?? `${status} ${/^%PDF-.*%%EOF\s*$/s.test(text) ? 'PDF' : text}`)
    }
  }
  await Promise.all(Array.from({ length: 4 }, runClient))
  const wrongAnswers = answers.filter((answer) => answer !== '200 PDF')
  t.strictSame(wrongAnswers, [], `${wrongAnswers.length} of ${answers.length} requests were lost`)
}

t.test('examples/pdf: serves through a killed browser and a reload', options, async (t) => {
  const { server, control, directory, browser } = await startExample(t)
  // Chromium overwrites its environment, by which `stop` would find leftover processes.
  const pids = listDescendants(server.pid)
  await signal(browser, 'SIGKILL')
  await server.waitForOutput('the browser has disconnected')
  await requestPdfs(t, server)

  pids.push(...listDescendants(server.pid))
  const oldKids = server.kids
  t.equal(oldKids.length, 2, 'the kid was replaced')
  await Promise.all([
    requestPdfs(t, server, () => t.passing() && oldKids.some(isAlive)),
    runForStdout(t, ['reload', ...control]),
  ])

  pids.push(...listDescendants(server.pid))
  await server.stop(t)
  t.strictSame(await pollUntilEmpty(() => pids.filter(isAlive)), [], 'no browser is left')
  t.notMatch(readdirSync(directory).join(), 'playwright', 'no profile is left')
})

t.test('examples/pdf: a killed kid leaves no browser, even one that hangs', options, async (t) => {
  const { server, control, kid, browser } = await startExample(t)
  const pids = listDescendants(kid)
  t.teardown(() => killAll(pids.filter(isAlive)))
  const kids: { pid: number; number: number }[] = JSON.parse(
    await runForStdout(t, ['ctl', 'kids', '--json', ...control]),
  )
  // A browser that runs would exit by itself when its pipe closes.
  await signal(browser, 'SIGSTOP')
  await runForStdout(t, [
    'ctl',
    'kill',
    `${kids.find(({ pid }) => pid === kid)?.number}`,
    ...control,
  ])
  t.strictSame(await pollUntilEmpty(() => pids.filter(isAlive)), [])
  await server.stop(t)
})
