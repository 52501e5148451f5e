// The explorer at `/`: a live view of the network that verifies blocks and proofs in the browser. It uses only the
// public HTTP API.
import { render } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { countOf, isInput, Link, Page, Placeholder, Verdict } from './components/common.tsx'
import { CopyAs } from './components/copy-as.tsx'
import { Notices } from './components/notices.tsx'
import { Search } from './components/search.tsx'
import { ShortcutsDialog, showShortcuts, useShortcuts } from './components/shortcuts.tsx'
import { ownNode } from './data/api.ts'
import {
  account,
  failure,
  finalHeight,
  genesis,
  isConfined,
  isPinBroken,
  startFeed,
  status,
  verifiedCount,
} from './data/feed.ts'
import { restoreView, startHistory } from './data/history.ts'
import { requestedRoute } from './data/route.ts'
import { readCommands } from './logic/commands.ts'
import { visibleName } from './logic/names.ts'
import { hrefOf, type Route } from './logic/routes.ts'
import { AccountView } from './views/account.tsx'
import { BlockView } from './views/block.tsx'
import { BlocksView } from './views/blocks.tsx'
import { CompareView } from './views/compare.tsx'
import { KeyView } from './views/key.tsx'
import { MessageView } from './views/message.tsx'
import { CompletenessView, NamespaceView } from './views/namespace.tsx'
import { NamespacesView } from './views/namespaces.tsx'
import { NodeView } from './views/node.tsx'
import { OrderView } from './views/order.tsx'
import { OverviewView } from './views/overview.tsx'
import { PoolView } from './views/pool.tsx'
import { SendView } from './views/send.tsx'
import { SendersView } from './views/senders.tsx'
import { ValidatorsView } from './views/validators.tsx'
import { VerificationView } from './views/verification.tsx'

/** The views that need no right beyond the account's own namespaces. */
const confinedViews: readonly Route['view'][] = [
  ...(['account', 'namespace', 'completeness', 'message', 'send', 'senders'] as const),
  ...(['verification', 'unknown'] as const),
]

/** A confined account starts at its own namespaces. */
function routeFor(route: Route): Route {
  return isConfined.value && ['overview', 'namespaces'].includes(route.view) ? { view: 'account' } : route
}

function View({ route }: { route: Route }) {
  // A new key starts a view afresh. It leaves out what the view's own controls change, or they would lose the focus.
  const key = hrefOf(route)
  // What a view may request depends on the account, which is loaded with the status.
  if (status.value === undefined) return <Placeholder loaded={{}} />
  if (isConfined.value && !confinedViews.includes(route.view))
    return (
      <Page title={titleOf(route)}>
        <p>
          This view requires an account that may read everything.{' '}
          <Link to={{ view: 'account' }}>Go to your namespaces</Link>
        </p>
      </Page>
    )
  switch (route.view) {
    case 'overview':
      return <OverviewView />
    case 'account':
      return <AccountView after={route.after} />
    case 'send':
      return <SendView />
    case 'blocks':
      return <BlocksView key={key} {...route} />
    case 'block':
      return <BlockView key={key} {...route} />
    case 'order':
      return <OrderView key={route.height} {...route} />
    case 'message':
      return <MessageView key={key} {...route} />
    case 'namespaces':
      return <NamespacesView {...route} />
    case 'namespace':
      return <NamespaceView key={route.namespace} {...route} />
    case 'senders':
      return <SendersView />
    case 'completeness':
      return <CompletenessView key={key} {...route} />
    case 'key':
      return <KeyView key={key} id={route.key} />
    case 'validators':
      return <ValidatorsView {...route} />
    case 'pool':
      return <PoolView />
    case 'compare':
      return <CompareView other={route.with} />
    case 'verification':
      return <VerificationView />
    case 'node':
      return <NodeView />
    default:
      return (
        <Page title="Page not found">
          <p>
            Nothing matches <code class="whole">{route.text}</code>. <a href="#/">Go to the overview</a>
          </p>
        </Page>
      )
  }
}

/** Each tab's view, followed by the other views in its section. */
const tabs = [
  ['overview', 'send'],
  ['blocks', 'block', 'order', 'message'],
  ['namespaces', 'namespace', 'completeness', 'senders'],
  ['validators'],
  ['pool'],
  ['node', 'compare'],
] as const

function shownTabs() {
  if (isConfined.value)
    return [['account', 'namespace', 'completeness', 'message', 'send', 'senders']] as const
  return typeof account.value?.name === 'string' ? ([...tabs, ['account']] as const) : tabs
}

function App() {
  const route = routeFor(requestedRoute.value)
  const main = useRef<HTMLElement>(null)
  useEffect(() => {
    const navigate = (): void => {
      scrollTo(0, 0)
      // Moving the focus makes screen readers announce the new view. Leave it if the user has started typing.
      if (!isInput(document.activeElement)) main.current?.focus({ preventScroll: true })
      if (main.current !== null) restoreView(main.current)
    }
    addEventListener('hashchange', navigate)
    return () => removeEventListener('hashchange', navigate)
  }, [])
  useShortcuts(route)
  const chainId = genesis.value?.chainId
  useEffect(() => {
    document.title = [titleOf(route), chainId, 'DISEQ Explorer'].filter(Boolean).join(' · ')
  }, [route, chainId])
  const isFailureShown =
    route.view === 'verification' || (route.view === 'overview' && failure.value !== undefined)
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Header view={route.view} />
      <main ref={main} id="main" tabIndex={-1}>
        {hasFailed() && !isFailureShown && (
          <Verdict ok={false}>
            This node failed verification. <Link to={{ view: 'verification' }}>Details</Link>
          </Verdict>
        )}
        <Notices showsHealth={route.view === 'overview' && status.value !== undefined} />
        <View route={route} />
        {failure.value === undefined && (
          <CopyAs key={hrefOf(route)} commands={readCommands(route, ownNode)} />
        )}
      </main>
      <Footer />
      <ShortcutsDialog />
    </>
  )
}

function Header({ view }: { view: Route['view'] }) {
  return (
    <header>
      <a class="brand" href="#/">
        <svg viewBox="0 0 32 32" aria-hidden="true">
          <rect width="32" height="32" rx="8" />
          <path d="M7 9c6 0 4 7 10 7M7 23c6 0 4-7 10-7M7 16h13m5 0h.1" />
        </svg>
        <span>
          <strong>DISEQ</strong> <span class="chain">{genesis.value?.chainId}</span>
        </span>
      </a>
      <nav aria-label="Main">
        {shownTabs().map((views) => (
          <a
            key={views[0]}
            href={hrefOf({ view: views[0] })}
            aria-current={views.some((each) => each === view) ? 'page' : undefined}
          >
            {capitalized(views[0])}
          </a>
        ))}
      </nav>
      {!isConfined.value && (
        <>
          <Search />
          <VerificationBadge />
        </>
      )}
    </header>
  )
}

function VerificationBadge() {
  const count = verifiedCount.value
  const [tone, symbol, text] = hasFailed()
    ? ['bad', '✗', 'Verification failed']
    : count > 0
      ? ['good', '✓', `${countOf(count, 'block')} verified`]
      : ['neutral', '…', status.value && finalHeight.value === 0 ? 'No blocks yet' : 'Verifying']
  return (
    <Link to={{ view: 'verification' }} class={`badge verified ${tone}`}>
      {symbol} <span>{text}</span>
    </Link>
  )
}

function Footer() {
  return (
    <footer>
      <span>DISEQ Explorer {status.value?.version}</span>
      <Link to={{ view: 'verification' }}>Verification</Link>
      <Link to={{ view: 'senders' }}>Senders</Link>
      {!isConfined.value && <Link to={{ view: 'compare' }}>Compare nodes</Link>}
      <a href="openapi.json">OpenAPI spec (JSON)</a>
      <button type="button" class="shortcuts" onClick={showShortcuts}>
        Keyboard shortcuts
      </button>
    </footer>
  )
}

function hasFailed(): boolean {
  return failure.value !== undefined || isPinBroken.value
}

function titleOf(route: Route): string {
  switch (route.view) {
    case 'overview':
      return ''
    case 'block':
      return `Block ${route.height}`
    case 'order':
      return `Order of block ${route.height}`
    case 'namespace':
    case 'completeness':
      return visibleName(route.namespace)
    case 'message':
      return `Message ${route.id.slice(0, 8)}`
    default:
      return capitalized(route.view)
  }
}

function capitalized(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1)
}

const root = document.getElementById('page')
if (root !== null) render(<App />, root)
startHistory()
startFeed()
