/** Recognizes the error of recursive code, such as JSON.stringify, for a deeply nested value. */

/** V8 gives this error no code. It may come from another realm, or as text from another process. */
export function isStackOverflow(error: unknown): boolean {
  const message = typeof error === 'string' ? error : (error as Error | undefined)?.message
  return typeof message === 'string' && message.includes('Maximum call stack size exceeded')
}
