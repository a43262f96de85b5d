// The app on each host. It responds with the host's name.

import { hostname } from 'node:os'

/** @type {import('node:http').RequestListener} */
export default function app(_request, response) {
  response.end(`served by ${hostname()}\n`)
}
