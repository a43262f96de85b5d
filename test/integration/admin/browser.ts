/** Opens the status page in Chromium. Tests that run concurrently share one browser. */

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { Test } from 'tap'
import { skipIfMissing } from '../../support/harness/peers.js'

/** Longer than any step takes, even on a busy machine. */
export const timeoutMs = 60_000

interface Locator {
  waitFor(options?: { state: 'detached' }): Promise<void>
  first(): Locator
  count(): Promise<number>
  click(): Promise<void>
  focus(): Promise<void>
  allInnerTexts(): Promise<string[]>
  getAttribute(name: string): Promise<string | null>
  boundingBox(): Promise<{ x: number; width: number; height: number }>
}

interface Route {
  request(): { url(): string }
  fulfill(response: { json: unknown }): Promise<void>
}

/** The subset of Playwright's Page that the tests use. */
export interface BrowserPage {
  setDefaultTimeout(milliseconds: number): void
  setViewportSize(size: { width: number; height: number }): Promise<void>
  goto(url: string): Promise<unknown>
  reload(): Promise<unknown>
  title(): Promise<string>
  route(pattern: RegExp, handler: (route: Route) => Promise<void>): Promise<void>
  locator(selector: string, options?: { hasText: string | RegExp }): Locator
  evaluate(expression: string): Promise<unknown>
  screenshot(options: { path: string; fullPage: boolean }): Promise<unknown>
  on(event: 'pageerror' | 'load', listener: (payload: unknown) => void): void
  close(): Promise<void>
  readonly keyboard: { press(key: string): Promise<void> }
}

interface Browser {
  newPage(): Promise<BrowserPage>
  close(): Promise<void>
}

// Imported through a variable, so that type checking works without this large package.
const playwrightPackage = 'playwright-core' as string
const playwright = await import(playwrightPackage).catch(() => undefined)
export const skip =
  skipIfMissing('chromium') || (playwright === undefined && 'needs playwright-core')

let browser: Promise<Browser> | undefined

function launchBrowser(): Promise<Browser> {
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' })
  return playwright.chromium.launch({
    executablePath: executablePath.trim(),
    // Chromium's sandbox does not work as root.
    args: process.geteuid?.() === 0 ? ['--no-sandbox'] : [],
    timeout: timeoutMs,
  })
}

let openPageCount = 0

/** Opens a page, and closes it afterwards. The last open page also closes the browser. */
export async function withPage(
  t: Test,
  url: string,
  use: (page: BrowserPage) => Promise<void>,
): Promise<void> {
  browser ??= launchBrowser()
  const ownBrowser = browser
  openPageCount++
  try {
    const page = await (await ownBrowser).newPage()
    page.setDefaultTimeout(timeoutMs)
    const pageErrors: string[] = []
    page.on('pageerror', (error) => pageErrors.push(String(error)))
    await page.goto(url)
    await use(page)
    t.equal(await page.locator('img').count(), 0, 'markup from kids and clients is escaped')
    t.strictSame(pageErrors, [])
    await page.close()
  } finally {
    if (--openPageCount === 0) {
      browser = undefined
      await (await ownBrowser).close()
    }
  }
}

/** Returns a function that waits until the element with `id` contains `text`. */
export function textWaiter(t: Test, page: BrowserPage) {
  return async (id: string, text: string | RegExp) => {
    await page.locator(`#${id}`, { hasText: text }).waitFor()
    t.pass(`${id}: ${text}`)
  }
}

/** Saves a picture of the page, if `SCREENSHOTS` names a directory. */
export async function takeScreenshot(
  page: BrowserPage,
  name: string,
  fullPage = true,
): Promise<void> {
  const directory = process.env.SCREENSHOTS
  if (directory) await page.screenshot({ path: join(directory, `${name}.png`), fullPage })
}
