// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {DiseqLightClient} from "./DiseqLightClient.sol";

/// Takes a rollup's transactions in the order of a DISEQ chain: every message of one namespace, none left out, doubled or
/// moved. Nobody owns it, and a caller chooses only how many blocks to bring. Anybody can send a copy of a transaction as
/// another message, so transactions need numbers (nonces) of the rollup's own. No audit yet.
contract OrderedInbox {
    DiseqLightClient public immutable chain;
    bytes32 public immutable namespaceHash;
    /// The rollup begins with this block.
    uint64 public immutable firstHeight;
    /// The messages of all blocks from `firstHeight` up to this one are in.
    uint64 public doneHeight;
    uint192 public messageCount;
    /// Commits to all transactions so far, and to the ranges in which they came. A proof of the rollup's state begins and
    /// ends at such a value.
    bytes32 public transactionsHash;

    /// An address that tells no genesis hash, a namespace that has not 1 to 64 bytes, or height 0.
    error Unusable();
    error OtherNamespace();
    error Gap(uint64 from, uint64 expected);
    // Errors of `finalBatch` that `accept` passes on. They are declared here so that clients can decode them with this ABI.
    error NoQuorum(uint256 power, uint256 threshold);
    error NotAscending();
    error HighS();
    error Malformed();

    event Accepted(uint64 from, uint64 to, uint32 count, bytes32 root);

    constructor(DiseqLightClient chain_, bytes memory namespace, uint64 firstHeight_) {
        bool isNamespace = namespace.length > 0 && namespace.length <= 64;
        (bool isAnswered, bytes memory hash) = address(chain_).staticcall(abi.encodeCall(chain_.genesisHash, ()));
        if (!isAnswered || hash.length != 32 || !isNamespace || firstHeight_ == 0) revert Unusable();
        chain = chain_;
        namespaceHash = keccak256(namespace);
        firstHeight = firstHeight_;
        doneHeight = firstHeight_ - 1;
    }

    /// Takes the blocks that follow `doneHeight`. The arguments are those of `finalBatch`.
    function accept(bytes calldata range, bytes calldata signatures) external {
        _refuseReplay(range);
        DiseqLightClient.Batch memory batch = chain.finalBatch(range, signatures);
        if (keccak256(batch.namespace) != namespaceHash) revert OtherNamespace();
        if (batch.from != doneHeight + 1) revert Gap(batch.from, doneHeight + 1);
        doneHeight = batch.to;
        if (batch.count > 0) {
            messageCount += batch.count;
            transactionsHash = keccak256(abi.encode(transactionsHash, batch.count, batch.root));
        }
        emit Accepted(batch.from, batch.to, batch.count, batch.root);
    }

    /// Spares a relayer who loses a race the signature checks. A range ends with 52 bytes that start with `from`.
    function _refuseReplay(bytes calldata range) private view {
        if (range.length < 54) return;
        uint256 end = range.length - 52;
        uint64 from = uint64(bytes8(range[end:]));
        if (from <= doneHeight && keccak256(range[1:end]) == namespaceHash) revert Gap(from, doneHeight + 1);
    }
}
