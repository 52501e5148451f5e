// Submits a message and opens its view, which tracks it until it is final.
import { useEffect, useState } from 'preact/hooks'
import { errorMessage } from '../../util/errors.ts'
import { Card, Page, Verdict } from '../components/common.tsx'
import { CopyAs } from '../components/copy-as.tsx'
import { maxNamespaceBytes, toBase64 } from '../../codec/index.ts'
import { ownNode, postMessage } from '../data/api.ts'
import { kept } from '../data/reload.ts'
import { sendCommands } from '../logic/commands.ts'
import { hrefOf } from '../logic/routes.ts'

export function SendView() {
  const [text, setText] = useState(kept.draft?.text ?? '')
  const [namespace, setNamespace] = useState(kept.draft?.namespace ?? '')
  useEffect(() => {
    kept.draft ??= { text, namespace }
    return () => {
      kept.draft = undefined
    }
  }, [text, namespace])
  const [error, setError] = useState<string>()
  const [isSending, setSending] = useState(false)
  const send = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const { length } = new TextEncoder().encode(namespace)
    if (length > maxNamespaceBytes) {
      setError(`The namespace is too long: it has ${length} bytes, and the limit is ${maxNamespaceBytes}.`)
      return
    }
    setSending(true)
    setError(undefined)
    try {
      // Identical messages are deduplicated, so add a timestamp.
      const timestamp = kept.draft?.timestamp ?? Math.floor(Date.now() / 1_000)
      if (kept.draft !== undefined) kept.draft.timestamp = timestamp
      const message = {
        data: toBase64(new TextEncoder().encode(text)),
        timestamp,
        ...(namespace ? { namespace } : {}),
      }
      location.hash = hrefOf({ view: 'message', id: await postMessage(message) })
    } catch (error) {
      setError(errorMessage(error))
    } finally {
      setSending(false)
    }
  }
  return (
    <Page
      title="Send a message"
      lead="Submit a message to this node and follow it to its proof. Everyone on the network can read it."
    >
      <Card>
        <form class="send" onSubmit={(event) => void send(event)}>
          <label>
            Message
            <textarea
              name="text"
              rows={5}
              required
              value={text}
              onInput={(event) => setText(event.currentTarget.value)}
            />
          </label>
          <label>
            Namespace (optional)
            <input
              name="namespace"
              autocomplete="off"
              value={namespace}
              onInput={(event) => setNamespace(event.currentTarget.value)}
            />
          </label>
          <button type="submit" class="primary" disabled={isSending}>
            {isSending ? 'Sending…' : 'Send'}
          </button>
        </form>
      </Card>
      {error !== undefined && <Verdict ok={false}>{error}</Verdict>}
      <CopyAs commands={sendCommands({ text, namespace }, ownNode)} />
    </Page>
  )
}
