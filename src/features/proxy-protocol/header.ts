/** Types for the content of a PROXY header and the result of parsing one. */

/** One end of a proxied connection. */
export interface Endpoint {
  /** Formatted as in node:net, with IPv6 in its shortest form. */
  readonly address: string
  readonly port: number
}

/** The two ends of the connection between client and proxy. */
export type Proxied =
  | {
      readonly kind: 'tcp'
      readonly family: 'IPv4' | 'IPv6'
      readonly source: Endpoint
      readonly destination: Endpoint
    }
  /** The client reached the proxy through a Unix socket, so there are no IP addresses. */
  | {
      readonly kind: 'unix'
      readonly family?: undefined
      readonly source?: undefined
      readonly destination?: undefined
    }
  /**
   * The proxy opened the connection itself, as for a health check, or does not know the client. The
   * socket keeps its real addresses.
   */
  | { readonly kind: 'unknown' }

export type Parsed =
  /** The header is not complete yet. */
  | 'more'
  /** The bytes are not a valid header. */
  | { readonly error: string }
  /** The header is complete and `length` bytes long. Any further bytes are client data. */
  | { readonly length: number; readonly proxied: Proxied }
