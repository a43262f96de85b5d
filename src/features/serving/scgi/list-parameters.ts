/** A diagnostic handler that echoes the request's parameters, to show what a web server sends. */

import type { Produce } from './handler.js'

/** Writes one plain-text line per parameter, sorted by name, with the value as a JSON string. */
export const listParameters: Produce = (env, _body, out) => {
  out.write('Content-Type: text/plain; charset=utf-8\r\n\r\n')
  for (const name of Object.keys(env).sort()) {
    out.write(`${/^\w+$/.test(name) ? name : JSON.stringify(name)}: ${JSON.stringify(env[name])}\n`)
  }
  out.end()
}
