// Next.js calls this after listen(). Benchmarks run without TRACER, and without its packages.
export function register() {
  const { TRACER, NEXT_RUNTIME } = process.env
  if (TRACER === undefined || NEXT_RUNTIME !== 'nodejs') return
  process.getBuiltinModule('node:module').createRequire(`${process.cwd()}/`)(TRACER)
}
