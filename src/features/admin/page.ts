/** The HTML status page at `GET /`. It is read from disk when a server starts. */

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { packageFolder } from '../../common/package.js'
import type { AdminResponse } from './route.js'

/**
 * Reads the page. Its Content-Security-Policy allows only the script and the style in the file,
 * whatever gets injected.
 */
export function readPage(): AdminResponse {
  const body = readFileSync(join(packageFolder(), 'dist/page.html'), 'utf8')
  const cspHash = (tag: string) => {
    const [, text = ''] = new RegExp(`<${tag}>(.*?)</${tag}>`, 's').exec(body) ?? []
    return `'sha256-${createHash('sha256').update(text).digest('base64')}'`
  }
  const policy = [
    "default-src 'none'",
    `script-src ${cspHash('script')}`,
    `style-src ${cspHash('style')}`,
    "connect-src 'self'",
    // Prevent other sites from framing the page.
    "frame-ancestors 'none'",
    "base-uri 'none'",
    "form-action 'none'",
  ]
  const headers = { 'Content-Security-Policy': policy.join('; '), 'Referrer-Policy': 'no-referrer' }
  return { contentType: 'text/html; charset=utf-8', headers, body }
}
