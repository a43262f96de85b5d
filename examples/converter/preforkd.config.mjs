export default {
  handler: new URL('./handler.js', import.meta.url),
  // The client ends its upload with a half-close, and then waits for the response.
  allowHalfOpen: 'on',
  // A client that sends nothing does not keep a kid.
  firstByteTimeout: '5s',
  // These kill the job's kid, even while it is blocked. The time includes the upload.
  connectionTimeout: '30s',
  killRss: '300MB',
  // Leave memory for this many jobs at killRss.
  maxKids: 4,
  // A failed job ends with a TCP reset, so that the client cannot take it for a complete one.
  resetOnFailure: 'on',
}
