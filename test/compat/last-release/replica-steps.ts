// Takes the changelog's steps for replicas in the last release's guides and examples. Where a step needs a running network, it
// becomes part of the guide, which first checks that the unchanged program fails with an error that names the step.
import { before, type Edit, failsWith } from './edits.ts'

const guide = 'docs/guides/replicated-application.md'
const privateGuide = 'docs/guides/private-data.md'

const options = {
  js: 'version: 1, owner: (_, sender) => sender',
  python: 'version=1, owner=lambda _, sender: sender',
}
const raise = `'UPDATE diseq_rules SET version = 1'`
const rule = {
  js: (text: string) => `if (${text} === 'upgrade') { db.exec(${raise}); return 'upgraded' }`,
  python: `if entry.content == b'upgrade': db.execute(${raise}); return 'upgraded'`,
}

const upgrade = (namespace: string) =>
  `npx diseq send --sign acme.key --genesis .diseq/node0/genesis.json --namespace ${namespace} --wait upgrade`

/** The programs that the guide has the reader write. */
const seats = [
  before(
    guide,
    'npx node seats.mjs\n',
    failsWith('npx node seats.mjs', 'give all the options owner and version: 1'),
    failsWith('.venv/bin/python seats.py', 'give all the arguments owner and version=1'),
    `sed -i "s/strict: true/&, ${options.js}/; s/json }) {/json, text }) { ${rule.js('text')}/" seats.mjs`,
    `sed -i "s/strict=True/&, ${options.python}/; s/^def apply.*/&\\n    ${rule.python}/" seats.py`,
    upgrade('shared/seats'),
  ),
]

const ledger = [
  { file: 'examples/ledger/service.ts', from: 'strict: ', to: `${options.js}, strict: ` },
  { file: 'examples/ledger/service.py', from: 'strict=', to: `${options.python}, strict=` },
  before('examples/ledger/rules.ts', '  // Latin-1', rule.js('Buffer.from(content).toString()')),
  before('examples/ledger/rules.py', '    # Latin-1', rule.python),
  before(guide, 'BOLT=$(', upgrade('ledger/members')),
]

const member = '.venv/bin/python examples/private/member.py'
const privateData = [
  { file: 'examples/private/member.ts', from: 'strict: ', to: `${options.js}, strict: ` },
  { file: 'examples/private/member.py', from: 'strict=', to: `${options.python}, strict=` },
  before('examples/private/group.ts', '    const [, confirmed]', rule.js('text')),
  before('examples/private/group.py', '        text = entry', rule.python),
  before(
    privateGuide,
    'npx node examples/private/member.ts acme confirm first',
    failsWith(`${member} bolt list`, 'use their argument db'),
    `sed -i 's/init=lambda _:/init=lambda db:/' examples/private/member.py`,
    upgrade('shared/private'),
  ),
]

export const replicaSteps: readonly Edit[] = [...seats, ...ledger, ...privateData]
