// The response body of all conformance apps: a summary of how the server parsed the request.

/** Describes a request in one line. `length` is the number of body bytes that the app has read. */
export function echo(request, length) {
  const { method, url, httpVersion, rawHeaders, rawTrailers } = request
  const counts = `${rawHeaders.length / 2} headers, ${rawTrailers.length / 2} trailers`
  return `${method} ${url} HTTP/${httpVersion}, ${counts}, ${length} bytes\n`
}
