// Renders the page for each request. The build loads zone.js before this file.
import { createServer } from 'node:http'
import { AngularNodeAppEngine, isMainModule, writeResponseToNodeResponse } from '@angular/ssr/node'

const engine = new AngularNodeAppEngine()

async function render(request, response) {
  await writeResponseToNodeResponse(await engine.handle(request), response)
}

if (isMainModule(import.meta.url)) createServer(render).listen(process.env.PORT, '127.0.0.1')
