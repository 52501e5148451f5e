// A company's second node and account on a closed network of real processes, through a denial, a rotation, an expulsion,
// a later company of the same name, and another member's restore from before all that.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import type { NodeStatus } from '../../src/client/index.ts'
import { peerIdOfHome } from '../../src/state/home/keys.ts'
import { freePorts } from '../support/free-ports.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

const bearer = (token: string) => ({ authorization: `Bearer ${token.trim()}` })

async function run({ home }: NodeProcess, line: string) {
  const result = await diseq([...line.split(' '), '--home', home])
  assert.equal(result.code, 0, result.err)
  return result
}

const statusOf = async (node: NodeProcess): Promise<NodeStatus> =>
  JSON.parse((await run(node, 'status --json')).out)
const shows = (node: NodeProcess, line: string, pattern: RegExp) =>
  waitFor(`${line} at ${node.name} matches ${pattern}`, async () => {
    const { out } = await run(node, line)
    // A failed assertion would end the wait.
    if (!pattern.test(out)) throw new Error(out)
    return true
  })
const accessAlarms = async (node: NodeProcess) =>
  ((await statusOf(node)).alarms ?? []).flatMap(({ name, problem }) =>
    /Denied|Access/.test(name) ? `${name}: ${problem}` : [],
  )

test("a company's entries follow its keys and end with it", async (t) => {
  const network = await TestNetwork.make(t, { powers: [7, 1, 1], chainId: 'e2e--closed' })
  const operators = new Operators(t)
  const [anna, ben, dan] = [network.node(0), network.node(1), network.node(2)]
  const second = await network.addFollower(ben)
  const own = bearer((await run(anna, 'accounts add app --all-namespaces --of self')).out)
  const dans = bearer((await run(ben, 'accounts add dans --all-namespaces --of node2')).out)
  const atDan = bearer((await run(dan, 'accounts add app --all-namespaces --of self')).out)
  await run(ben, 'accounts add guest --read-only --of self')
  await run(ben, `access allow ${peerIdOfHome(second.home)} --of node2`)
  await Promise.all([anna, ben, dan, second].map((node) => node.start()))
  const heightOf = async (node: NodeProcess) => (await statusOf(node)).finalHeight
  /** Resolves with the block's height once these nodes have it. */
  const finalize = async (text: string, ...readers: NodeProcess[]) => {
    const send = () => anna.post('/v1/messages?wait=final', { data: btoa(text) }, own)
    await waitFor(`"${text}" is final`, async () => (await send()).status === 200)
    const height = await heightOf(anna)
    for (const node of readers)
      await waitFor(`${node.name} has it`, async () => (await heightOf(node)) >= height)
    return height
  }
  const tokenStatus = async () => (await ben.get('/v1/blocks/1', dans)).status
  /** Anna alone is a quorum. */
  const signed = async (change: string) => {
    const request = operators.file('change.json', (await run(anna, `validators propose ${change}`)).out)
    const { out, err } = await run(anna, `validators sign ${request} --yes`)
    return { files: `${request} ${operators.file('signed.json', out)}`, err }
  }
  /** Dan's node joins under new keys, which only Anna's signature admits. */
  const joinWithNewKeys = async (more: string) => {
    const record = operators.file('record.json', (await run(dan, 'keys --rotate --name node2')).out)
    const { files, err } = await signed(`--add ${record}${more}`)
    assert.match(err, /This node admits node2 \(12D3\w+\) until the request takes effect/)
    await shows(anna, 'access', /^node2 +all +all +incoming until/m)
    await dan.stop()
    await run(dan, 'keys --rotate --finish')
    await dan.start()
    await waitFor(
      'the new keys may sign',
      async () => (await diseq(['validators', 'submit', ...files.split(' '), '--home', dan.home])).code === 0,
    )
    assert.doesNotMatch((await run(anna, 'access')).out, /incoming|allowlist/)
  }
  await finalize('first', ben, second)
  await run(ben, `backup ${operators.path('nightly')} --database`)

  await t.test('a denial cuts them off, and is an alarm while the validator has power', async () => {
    assert.equal(await tokenStatus(), 200)
    await run(ben, 'access deny node2')
    assert.equal(await tokenStatus(), 401)
    await shows(ben, 'access', /^- +none +none +allowlist, of node2 \(denied\) +\d/m)
    assert.match((await accessAlarms(ben)).join(), /^DiseqValidatorDenied: .*node2$/)
    assert.doesNotMatch((await run(ben, 'status')).out, /All validators online/)
    await run(ben, 'access allow node2')
    assert.deepEqual([await tokenStatus(), await accessAlarms(ben)], [200, []])
  })

  await t.test('a node that denies nobody follows a denial by f + 1 voting power, and its end', async () => {
    await run(anna, 'access deny node2')
    await waitFor('Ben refuses the token', async () => (await tokenStatus()) === 401)
    assert.deepEqual((await statusOf(ben)).deniedNames, ['node2'])
    await run(anna, 'access allow node2')
    await waitFor('Ben admits the token', async () => (await tokenStatus()) === 200)
  })

  await t.test('status names an unfinished rotation of a token', async () => {
    const isWarned = async () =>
      (await statusOf(ben)).warnings?.some(({ code }) => code === 'old-tokens-valid') ?? false
    assert.equal(await isWarned(), false)
    await run(ben, 'accounts rotate guest')
    await shows(ben, 'status', /^warning +old tokens of guest .*"diseq accounts rotate guest --finish"/m)
    await run(ben, 'accounts rotate guest --finish')
    await waitFor('the warning has ended', async () => !(await isWarned()))
  })

  await t.test('a leaked token is replaced in one step', async () => {
    const leaked = bearer((await run(ben, 'accounts rotate guest')).out)
    const fresh = bearer((await run(ben, 'accounts rotate guest --revoke')).out)
    const replies = await Promise.all([leaked, fresh].map((token) => ben.get('/v1/blocks/1', token)))
    assert.deepEqual(
      [replies[0]?.status, replies[1]?.status, (await statusOf(ben)).warnings ?? []],
      [401, 200, []],
    )
  })

  await t.test('they outlast a rotation, for which nobody edits a list', async () => {
    await joinWithNewKeys(' --remove node2')
    await finalize('after the rotation', ben, second)
    assert.deepEqual([await tokenStatus(), await accessAlarms(ben)], [200, []])
  })

  let secretHeight = 0
  await t.test('a removal ends them and their streams, and no other entry', async () => {
    const stream = await fetch(`${ben.url}/v1/stream`, { headers: dans })
    const ended = assert.rejects(stream.text())
    await run(anna, `validators submit ${(await signed('--remove node2')).files}`)
    secretHeight = await finalize('after the expulsion', ben)
    await ended
    assert.equal(await tokenStatus(), 401)
    assert.deepEqual([await accessAlarms(anna), await accessAlarms(ben)], [[], []])
    await shows(ben, 'access', /^guest +all +none/m)
  })

  await t.test(
    "the removed validator's own clients neither read nor write, also after its restart",
    async () => {
      await shows(dan, 'status', /can be shut down/)
      for (const isRestarted of [false, true]) {
        if (isRestarted) await dan.stop().then(() => dan.start())
        const replies = [
          await dan.get(`/v1/blocks/${secretHeight}`, atDan),
          await dan.post('/v1/messages', { data: btoa('late') }, atDan),
        ]
        for (const { status, text } of replies)
          assert.deepEqual([status, /validator has been removed/.test(text)], [503, true], text)
        assert.equal((await dan.get('/v1/status', atDan)).status, 200)
      }
    },
  )

  await t.test('a later company of the same name does not inherit them', async () => {
    await joinWithNewKeys('')
    await finalize('with another node2', ben)
    await shows(ben, 'access', /^- +none +none +allowlist, of node2 \(left\)/m)
    assert.equal(await tokenStatus(), 401)
  })

  await t.test(
    'a home with only a checkpoint knows the validators, but not whom they have succeeded',
    async () => {
      const home = operators.path('from-keys')
      await run(ben, `backup ${operators.path('keys')}`)
      assert.equal((await diseq(['restore', operators.path('keys'), '--home', home])).code, 0)
      const { out } = await diseq([
        'access',
        '--home',
        home,
        '--node',
        `http://127.0.0.1:${await freePorts(1)}`,
      ])
      assert.deepEqual(
        out.match(/^node2 +\w+/gm)?.map((row) => row.split(/ +/)[1]),
        ['none', 'none', 'all'],
      )
      assert.match(out, /^- +none +none +allowlist, of node2 \(unknown\)/m)
    },
  )

  await t.test('a restored node admits none of them, and says what it does not know', async () => {
    // The second node would report later blocks, and so change the cause that status gives.
    await Promise.all([anna, ben, dan, second].map((node) => node.stop()))
    rmSync(ben.home, { recursive: true })
    assert.match(
      (await run(ben, `restore ${operators.path('nightly')}`)).out,
      /listed +of node2\n.*dans +of node2\n.*guest +of node1/,
    )
    await shows(ben, 'access', /allowlist, of node2.*^account dans +restored from a backup/ms)
    await run(ben, 'access confirm')
    await ben.start()
    await shows(ben, 'access', /^- +none +none +allowlist, of node2 \(unconfirmed\)/m)
    assert.equal(await tokenStatus(), 503)
    await shows(ben, 'status', /^This node cannot tell whether the chain is running/)
    const { out } = await run(ben, 'status')
    assert.equal(out.match(/not connected to any other validator/g)?.length, 1, out)
    assert.doesNotMatch(out, /Halted|machine's network|DiseqNotSigning/)
    await second.start()
    await shows(ben, 'status', /^peers +1$/m)
    await anna.start()
    await finalize('after the restore', ben)
    await shows(ben, 'access', /^- +none +none +allowlist, of node2 \(left\)/m)
    assert.equal(await tokenStatus(), 401)
    assert.deepEqual(await accessAlarms(ben), [])
    assert.ok((await heightOf(second)) < secretHeight)
  })
})
