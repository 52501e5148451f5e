// Serializes blocks as JSON for `/v1`.
import { bytesToHex } from '../../core/codec/index.ts'
import { blockMessageText } from './message-input.ts'
import { jsonPieces, onDemand } from './pieces.ts'
import type { BlockOrderView, BlockView } from './ports.ts'

/** Serializes a block according to the `Block` schema. */
export function blockPieces(view: BlockView): Iterable<string> {
  return jsonPieces(view.kind === 'genesis' ? genesisToJson(view) : blockToJson(view))
}

export function idOfBlock(view: BlockView): string {
  return view.kind === 'genesis' ? view.id : view.block.id
}

/** Serializes a block's order according to the `BlockOrder` schema. */
export function orderPieces({ block, batches }: BlockOrderView): Iterable<string> {
  const { id, header, headerBytes, commitments } = block
  return jsonPieces({
    height: header.height,
    id,
    headerBytes: Buffer.from(headerBytes).toString('base64'),
    commitments: commitments.map(({ validator, bytes, signature }) => ({
      validator,
      bytes: Buffer.from(bytes).toString('base64'),
      signature: bytesToHex(signature),
    })),
    batches,
  })
}

function genesisToJson({ id, time }: BlockView & { kind: 'genesis' }): object {
  const nothing = { header: null, headerBytes: null, signature: null }
  return { height: 0, id, time, ...nothing, messages: [], commitments: [], finalization: null }
}

function blockToJson({ block, messages, finalization }: BlockView & { kind: 'final' }): object {
  const { id, header, headerBytes, signature, commitments } = block
  return {
    height: header.height,
    id,
    time: header.time,
    header: { ...header, vrfProof: bytesToHex(header.vrfProof) },
    headerBytes: Buffer.from(headerBytes).toString('base64'),
    signature: bytesToHex(signature),
    messages: onDemand(messages, blockMessageText),
    commitments: commitments.map(({ validator, time, entries, signature }) => ({
      validator,
      time,
      entryCount: entries.length,
      signature: bytesToHex(signature),
    })),
    finalization: {
      view: finalization.view,
      blockId: finalization.blockId,
      signatures: finalization.signatures.map(({ validator, signature }) => ({
        validator,
        signature: bytesToHex(signature),
      })),
    },
  }
}
