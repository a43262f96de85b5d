/**
 * Lists what a running server of a built checkout exchanges with its kids and with monitoring
 * tools.
 */

import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { sendRequest } from '../../../support/clients/http.js'
import { connectTo, resolveEndpoint } from '../../../support/clients/tcp.js'
import { DeployDirectory } from '../../../support/harness/deploy.js'
import { pollUntilEmpty } from '../../../support/harness/final-checks.js'
import { CliRun } from '../../../support/harness/run.js'
import { cliPathOf } from '../releases.js'

const kid = fileURLToPath(new URL('kid.mjs', import.meta.url))
const adminRoutes = [
  '/status',
  '/kids/3',
  '/connections',
  '/options',
  '/metrics',
  '/healthz',
  '/readyz',
]
/** The status formats of other servers (PHP-FPM, Apache), for existing tools. */
const compatibleRoutes = ['/fpm', '/fpm?json&full', '/server-status?auto']

/**
 * Drives a server through every line that its kid can send and receive. Lists those lines, and the
 * fields of the admin responses. Some fields appear only after a sample or a kid's report, so it
 * waits for those among `expected`.
 */
export async function listRuntimeSurface(
  t: Test,
  folder: string,
  expected: readonly string[],
): Promise<string[]> {
  const controlPath = new DeployDirectory(t).path('control')
  const args = ['--no-config', '--listen', 'web=127.0.0.1:0', '--control', controlPath]
  const kids = ['--messages', 'on', '--kids', '1', '--kid', `'${process.execPath}' '${kid}'`]
  const server = new CliRun(t, [...args, ...kids], { program: cliPathOf(folder) })
  const adminRequest = async (method: 'GET' | 'POST', path: string) => {
    const { status, failed, text } = await sendRequest(resolveEndpoint(`unix:${controlPath}`), {
      method,
      path,
    })
    if (status !== 200 || failed) throw new Error(`${method} ${path}: ${failed ?? text}`)
    return text
  }
  const waitForKid = async (words: string) => {
    // The parent kills a kid for a line that it does not accept.
    const { msg } = await server.logged(new RegExp(`^(kid ${words}|killed kid)`))
    if (msg.startsWith('killed')) throw new Error(msg)
  }
  await server.ready()
  const client = connectTo(server.address()).on('error', () => {})
  for (const number of [1, 2]) {
    await waitForKid(`${number} says: park`)
    await adminRequest('POST', '/reload')
  }
  await waitForKid('1 hears: unpark')
  await waitForKid('3 hears: pressure')
  await waitForKid('3 says: label .* last')
  const fields = new Set<string>()
  await pollUntilEmpty(async () => {
    for (const path of [...adminRoutes, ...compatibleRoutes]) {
      for (const field of fieldNames(await adminRequest('GET', path))) {
        // There are findings only on a busy machine. frozen.txt lists their fields.
        if (!field.startsWith('.findings[]')) fields.add(`GET ${path}: ${field}`)
      }
    }
    return expected.filter((line) => line.startsWith('GET ') && !fields.has(line))
  })
  await adminRequest('POST', '/resize?by=1')
  await waitForKid('3 hears: room')
  await adminRequest('POST', '/kids/3/signal?name=TERM')
  t.equal(await server.end(t), 0, 'exit code')
  client.destroy()
  t.same(server.lines(/^killed kid \d+: protocol/), [], 'the parent accepts every line')
  const kidOutput = server.log.filter(({ stream }) => stream === 'stdout')
  return [...fields, ...kidOutput.map(({ msg }) => msg.replaceAll(/\b[1-9]\d*/g, 'N'))]
}

/** The field names in a response, without their values. */
function fieldNames(answer: string): string[] {
  try {
    return jsonPaths(JSON.parse(answer))
  } catch {
    const lines = answer.split('\n').filter((line) => line !== '' && !line.startsWith('# HELP'))
    return lines.map((line) =>
      line.startsWith('#') ? line : line.replace(/\{le=.*|: .*| \S+$/, ''),
    )
  }
}

function jsonPaths(value: unknown, path = ''): string[] {
  if (typeof value !== 'object' || value === null) return [`${path} ${typeof value}`]
  if (Array.isArray(value)) return value.flatMap((one) => jsonPaths(one, `${path}[]`))
  return Object.entries(value).flatMap(([name, one]) => jsonPaths(one, `${path}.${name}`))
}
