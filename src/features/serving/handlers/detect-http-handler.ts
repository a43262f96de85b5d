/** Detects a handler that was written for HTTP requests instead of sockets. */

/** Matches `(req, res) =>` and `async function app(request, response, next) {`. */
const httpParametersPattern =
  /^(async\b\s*)?(function\b[^(]*)?\(?\s*_?req(uest)?\s*,\s*_?res(ponse)?\s*[,)]/

/**
 * Goes by the parameter names, because an HTTP handler that is given a socket can fail in any way.
 */
export function isHttpHandler(handler: (...args: never[]) => unknown): boolean {
  return httpParametersPattern.test(String(handler))
}
