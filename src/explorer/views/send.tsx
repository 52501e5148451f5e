// Submits a message and opens its view, which tracks it until it is final.
import { useEffect, useRef, useState } from 'preact/hooks'
import { errorMessage } from '../../util/errors.ts'
import { Card, Page, Verdict, verbatim } from '../components/common.tsx'
import { CopyAs } from '../components/copy-as.tsx'
import { ownNode } from '../data/api.ts'
import { type Draft, kept } from '../data/reload.ts'
import { isUnconfirmed, sendDraft } from '../data/sending.ts'
import { sendCommands } from '../logic/commands.ts'
import { hrefOf } from '../logic/routes.ts'

interface Progress {
  readonly step?: 'sending' | 'retrying'
  readonly error?: string
}

export function SendView() {
  const [typed, setTyped] = useState(kept.draft ?? { text: '', namespace: '' })
  const [{ step, error }, setProgress] = useState<Progress>({})
  const sending = useRef<AbortController | undefined>(undefined)
  useEffect(() => () => sending.current?.abort(), [])
  // A phone adds a space after a word that it has completed.
  const draft = { ...typed, namespace: typed.namespace.trim() }
  const edit = (change: Partial<Draft>): void => {
    sending.current?.abort()
    kept.draft = { ...typed, ...kept.draft, ...change }
    setTyped(kept.draft)
    setProgress({})
  }
  const send = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    sending.current?.abort()
    sending.current = new AbortController()
    const { signal } = sending.current
    setProgress({ step: 'sending' })
    try {
      const onRetry = ({ message }: Error) => setProgress({ step: 'retrying', error: message })
      const id = await sendDraft(draft, { signal, onRetry })
      if (signal.aborted) return
      kept.draft = undefined
      location.hash = hrefOf({ view: 'message', id })
    } catch (error) {
      if (!signal.aborted) setProgress({ error: errorMessage(error) })
    }
  }
  const isSending = step === 'sending'
  const isInDoubt = !isSending && isUnconfirmed(draft)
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
              value={typed.text}
              readOnly={isSending}
              onInput={(event) => edit({ text: event.currentTarget.value })}
            />
          </label>
          <label>
            Namespace (optional)
            <input
              name="namespace"
              {...verbatim}
              value={typed.namespace}
              readOnly={isSending}
              onInput={(event) => edit({ namespace: event.currentTarget.value })}
            />
          </label>
          <button type="submit" class="primary" disabled={isSending}>
            {isSending ? 'Sending…' : 'Send'}
          </button>
        </form>
      </Card>
      {(error !== undefined || isInDoubt) && (
        <Verdict ok={false}>
          {error}
          {isInDoubt &&
            ' The message may have been accepted, and may become final. Sending it again unchanged does not create a duplicate.'}
          {step === 'retrying' && ' Retrying…'}
        </Verdict>
      )}
      <CopyAs commands={sendCommands(draft, ownNode)} />
    </Page>
  )
}
