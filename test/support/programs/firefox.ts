// A tab of Debian's Firefox, driven through WebDriver BiDi. Playwright needs commands that its ESR releases lack.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { defer, tempDir, type TestScope } from '../scope.ts'
import { childEnvironment, spawn } from '../spawn.ts'
import { waitFor } from '../wait.ts'

const path = '/usr/bin/firefox-esr'
/** The reason to skip a test that needs Firefox; false if there is one. */
export const noFirefox = existsSync(path) ? false : 'there is no Firefox'

interface Reply {
  readonly id?: number
  readonly message?: string
  readonly result?: Record<string, unknown>
  readonly params?: { readonly type: string; readonly text: string }
}

/** Closes when the test ends. */
export async function aFirefoxTab(scope: TestScope, url: string) {
  const profile = tempDir(scope)
  const args = ['--headless', '--no-remote', '--profile', profile, '--remote-debugging-port', '0']
  const firefox = spawn(scope, path, args, { env: { ...childEnvironment, HOME: profile } })
  const address = await waitFor('Firefox listens', () => /listening on (ws:\S+)\n/.exec(firefox.err)?.[1])
  const socket = new WebSocket(`${address}/session`)
  await once(socket, 'open')
  defer(scope, () => socket.close())
  const waiting: ((reply: Reply) => void)[] = []
  /** The page's uncaught errors. */
  const errors: string[] = []
  socket.addEventListener('message', ({ data }) => {
    const reply: Reply = JSON.parse(data)
    if (reply.id !== undefined) waiting[reply.id]?.(reply)
    else if (reply.params?.type === 'javascript') errors.push(reply.params.text)
  })
  const call = async <T>(method: string, params: object): Promise<T> => {
    const { result, message } = await new Promise<Reply>((resolve) =>
      socket.send(JSON.stringify({ id: waiting.push(resolve) - 1, method, params })),
    )
    assert.ok(result !== undefined, `${method}: ${message}`)
    return result as T
  }
  await call('session.new', { capabilities: {} })
  const { context } = await call<{ context: string }>('browsingContext.create', { type: 'tab' })
  await call('session.subscribe', { events: ['log.entryAdded'], contexts: [context] })
  await call('browsingContext.navigate', { context, url, wait: 'complete' })
  return {
    errors,
    /** The value of an expression, if it is a primitive. */
    async evaluate(expression: string): Promise<unknown> {
      const { result, exceptionDetails } = await call<{
        result?: { value: unknown }
        exceptionDetails?: { text: string }
      }>('script.evaluate', { expression, target: { context }, awaitPromise: true })
      assert.ok(result !== undefined, exceptionDetails?.text)
      return result.value
    },
    /** Presses these keys. A line break is Enter. */
    async type(text: string): Promise<void> {
      const actions = [...text.replaceAll('\n', '\ue007')].flatMap((value) => [
        { type: 'keyDown', value },
        { type: 'keyUp', value },
      ])
      await call('input.performActions', { context, actions: [{ type: 'key', id: 'keyboard', actions }] })
    },
  }
}
