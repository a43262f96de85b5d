// Renders PDFs with one Chromium for each kid.
//
//   npx preforkd --config examples/pdf/preforkd.config.mjs

import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'

const executablePath =
  process.env.CHROMIUM ||
  process.env.PATH?.split(delimiter)
    .map((directory) => join(directory, 'chromium'))
    .find(existsSync)
if (!executablePath) throw new Error('chromium is not on PATH: install it, or set CHROMIUM')

// Launch it before listen(), so that a release whose browser cannot start replaces no kid.
const browser = await chromium.launch({
  executablePath,
  // Keeps the browser off the network. Remove this if your pages load images or fonts from there.
  args: ['--host-resolver-rules=MAP * ~NOTFOUND'],
  // Playwright's own listeners could close the browser in the middle of a request.
  handleSIGHUP: false,
  handleSIGINT: false,
  handleSIGTERM: false,
})

// Without its browser, this kid would fail every request. Exit, so that preforkd replaces it.
// Playwright ends the browser and deletes its profile when the kid exits.
browser.on('disconnected', () => {
  console.error('the browser has disconnected')
  process.exit(1)
})

/** @param {string} text */
const escapeHtml = (text) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')

/** @param {string} name */
async function renderPdf(name) {
  const page = await browser.newPage()
  try {
    await page.setContent(`<h1>Certificate</h1><p>Awarded to ${escapeHtml(name)}.</p>`)
    return await page.pdf({ format: 'A4', margin: { top: '2cm', left: '2cm', right: '2cm' } })
  } finally {
    await page.close()
  }
}

createServer(async (request, response) => {
  try {
    const { searchParams } = new URL(request.url ?? '/', 'http://localhost')
    const pdf = await renderPdf(searchParams.get('name') ?? 'you')
    response.writeHead(200, { 'content-type': 'application/pdf' }).end(pdf)
  } catch (error) {
    console.error(error)
    response.writeHead(500).end()
  }
}).listen(Number(process.env.PORT ?? 8000), '127.0.0.1')
