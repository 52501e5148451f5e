// The view that the address names.
import { signal } from '@preact/signals'
import { hrefOf, parseRoute, type Route } from '../logic/routes.ts'
import { leaveView } from './history.ts'

export const requestedRoute = signal(parseRoute(location.hash))

addEventListener('hashchange', () => {
  leaveView()
  requestedRoute.value = parseRoute(location.hash)
})

/** For a control that changes the address as the user types: it takes effect at once, and adds nothing to the history. */
export function replaceRoute(route: Route): void {
  requestedRoute.value = route
  history.replaceState(history.state, '', hrefOf(route))
}
