// `diseq verify`: verifies a proof offline, using only the genesis file.
import { createReadStream } from 'node:fs'
import type { Command } from 'commander'
import { wrongKindOf } from '../../state/home/sent-json.ts'
import { originalJson } from '../../util/json.ts'
import { decodeText } from '../../state/home/text.ts'
import {
  isOutgrown,
  type Refused,
  selectionProofType,
  spanProofType,
  type Trust,
  trustOfProof,
  verifyProof,
  verifySpans,
} from '../../proofs/index.ts'
import { maxProofCharacters } from '../../proofs/json.ts'
import { verifySelection } from '../../proofs/runs.ts'
import { isOtherGenesis, refusalMessages } from '../../proofs/refusal-messages.ts'
import { type CommonOptions, type Context, newCommand } from '../command.ts'
import { exitCodes } from '../errors.ts'
import { formatText } from '../format.ts'
import { addSets, outgrownWarning, readCheckpointTrust } from '../genesis-trust.ts'
import { verdictJson, verdictLines } from './verify/verdict.ts'

interface Options extends CommonOptions {
  readonly genesis: string
  readonly checkpoint?: string
  readonly sets?: readonly string[]
  readonly spans?: true
}

export function addVerifyCommand(program: Command, context: Context): void {
  newCommand(
    program,
    'verify',
    'verify a proof offline: exit 0 if it is valid, or 1 with the check that failed',
  )
    .argument('<proof>', 'proof file, or "-" for standard input')
    .requiredOption('--genesis <file>', "the network's genesis file, from a trusted source")
    .option(
      '--checkpoint <file>',
      'also trust this block and its validators, from "diseq checkpoint" of a trusted source',
    )
    .option(
      '--sets <file>',
      'for a bare proof: the validator set changes from "diseq proof --sets" (repeatable)',
      (path: string, before: readonly string[] | undefined) => [...(before ?? []), path],
    )
    .option('--spans', 'refuse anything but a span proof or a selection proof')
    .action((proof: string, options: Options) => verify(proof, options, context))
}

async function verify(
  path: string,
  { genesis, checkpoint, sets = [], spans, json }: Options,
  context: Context,
): Promise<void> {
  const { terminal } = context
  const given = addSets(readCheckpointTrust(genesis, checkpoint), sets)
  const proof = await readProof(path === '-' ? terminal.input() : createReadStream(path))
  const carried = typeof proof === 'string' ? trustOfProof({ trust: given, proof }) : proof
  const trust = carried.ok ? carried.trust : given
  if (isOutgrown(trust)) terminal.note(`diseq: ${outgrownWarning}`)
  const verdict = carried.ok ? verdictOf({ trust, proof }, spans) : carried
  if (verdict.ok) {
    if (json) terminal.print(verdictJson(verdict, trust))
    else for (const line of verdictLines(verdict, trust)) terminal.print(line)
    return
  }
  context.exitCode = exitCodes.failed
  if (json) terminal.print(JSON.stringify(verdict))
  terminal.note(`diseq: ${path}: refused, ${verdict.reason}: ${describeRefusal(verdict, { trust, genesis })}`)
}

/** `verifyProof` refuses the two kinds of proof that jump over blocks, which have verifiers of their own. */
function verdictOf(claim: { readonly trust: Trust; readonly proof: unknown }, isSpanProof = false) {
  const verdict = (isSpanProof ? verifySpans : verifyProof)(claim)
  if (verdict.ok) return verdict
  const text = String(claim.proof)
  if (!isSpanProof && verdict.reason === 'other-type' && text.includes(spanProofType)) {
    const spans = verifySpans(claim)
    // A selection proof can have that text in a namespace.
    if (spans.ok || !text.includes(selectionProofType)) return spans
  }
  return text.includes(selectionProofType) ? verifySelection(claim) : verdict
}

function describeRefusal(refused: Refused, { trust, genesis }: { trust: Trust; genesis: string }): string {
  const { reason, detail } = refused
  const isUnknownSet = reason === 'other-validators'
  const first = trust.sets[0]?.from ?? 1
  if (isUnknownSet && Number(/^height (\d+)/.exec(detail)?.[1]) < first)
    return `it is for a block before ${first}, the first height that the checkpoint covers; verify it without the checkpoint, or tie it to the checkpoint with "diseq-verify audit"`
  if (isOtherGenesis(refused)) {
    const { chainId, hash } = trust.genesis
    const other = isUnknownSet ? 'lacks the validator set changes that replaced all of them' : 'is forged'
    return `${genesis} (chain "${chainId}", hash ${hash}) probably belongs to another network: none of its validators signed this proof; if it is the right genesis file, the proof ${other}`
  }
  const where = detail === '' ? '' : ` (${formatText(detail)})`
  const remedy = isUnknownSet
    ? '; fetch it again with "diseq proof", which includes validator set changes, or pass them with --sets'
    : ''
  return `${refusalMessages[reason]}${where}${remedy}`
}

/** Stops at the limit of a proof's size, which is twice as many bytes in UTF-16. */
async function readProof(input: AsyncIterable<Uint8Array>): Promise<string | Refused> {
  const tooLarge = malformed(`more than ${maxProofCharacters} characters`)
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of input) {
    sizeBytes += chunk.length
    if (sizeBytes > 2 * maxProofCharacters + 2) return tooLarge
    chunks.push(chunk)
  }
  const text = decodeText(Buffer.concat(chunks))
  if (!text.ok) return malformed(text.reason)
  if (text.value.length > maxProofCharacters) return tooLarge
  if (/^\{"type":"diseq\/1\/(namespace|span|selection)-proof".*\}\s+\{"type"/s.test(text.value))
    return malformed('it holds several proofs; check an export with "diseq-verify audit"')
  const wrongKind = wrongKindOf(text.value, 'proof')
  return wrongKind === undefined ? originalJson(text.value) : malformed(wrongKind)
}

function malformed(detail: string): Refused {
  return { ok: false, reason: 'malformed', detail }
}
