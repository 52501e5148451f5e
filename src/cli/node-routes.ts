// Calls the routes of a node that the client library has no method for.

const timeoutMs = 10_000

/** Sends a GET, or a POST if there is a body. The process's `fetch` adds the command's credentials. */
export function fetchRoute(node: string, path: string, body?: object): Promise<Response> {
  const post = body && {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  return fetch(`${node.replace(/\/$/, '')}${path}`, { ...post, signal: AbortSignal.timeout(timeoutMs) })
}

/** Returns a route's JSON, or an empty object after any failure. Use it for details that a command can do without: the
 *  operator's routes need the home's token. */
export async function optionalDetails<Reply>(node: string, path: string): Promise<Partial<Reply>> {
  try {
    return (await (await fetchRoute(node, path)).json()) as Reply
  } catch {
    return {}
  }
}
