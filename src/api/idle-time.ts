/** Keep-alive timeout for idle connections. It must exceed the clients' timeouts, because a request that races with the
 *  server's close fails. Go clients use 90 seconds, Caddy 2 minutes and Google's load balancers 10 minutes. */
export const keepAliveTimeoutMs = 11 * 60_000
