/** Keep-alive timeout for idle connections. It must exceed the clients' idle timeouts, because a request fails if it is
 *  sent just as the server closes the connection. Go clients use 90 seconds, Caddy 2 minutes and Google's load
 *  balancers 10 minutes. */
export const keepAliveTimeoutMs = 11 * 60_000
