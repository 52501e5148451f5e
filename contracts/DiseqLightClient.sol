// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

/// Bytes that are kept as the code of an address. To read 100 attesters there costs less than two storage slots.
contract KeptBytes {
    /// A first byte of 0 ends every call of this code at once.
    constructor(bytes memory content) {
        bytes memory code = bytes.concat(bytes1(0), content);
        assembly ("memory-safe") {
            return(add(code, 32), mload(code))
        }
    }
}

/// Tells other contracts what is final on one DISEQ chain. It believes a quorum of the chain's validators, who sign with
/// Ethereum keys of their own: the attesters. Nobody owns it, and everybody may call every function. No audit yet.
///
/// `signatures` are 64 bytes each: r, then s with the parity of y in its highest bit (EIP-2098), strictly ascending by the
/// signer's address. Signers that are no attesters count nothing.
contract DiseqLightClient {
    struct Block {
        bytes32 id;
        uint64 height;
        /// Milliseconds since 1970.
        uint64 time;
        bytes32 previousBlockId;
        bytes32 sequenceRoot;
        uint32 messageCount;
        bytes32 stateRoot;
    }

    struct Message {
        bytes32 id;
        uint64 height;
        /// Place in the block, from 0.
        uint32 index;
        /// Empty for a message without one.
        bytes namespace;
        bytes data;
    }

    /// All messages of a namespace in the blocks `from` to `to`: their number, and the root over their ids in order.
    struct Batch {
        bytes namespace;
        uint64 from;
        uint64 to;
        uint32 count;
        bytes32 root;
    }

    /// Too little power of the attesters has signed this statement.
    error NoQuorum(uint256 power, uint256 threshold);
    /// Signers or attesters that are not strictly ascending, or an invalid signature. Signatures for another statement mostly
    /// end here, because they seem to be of other signers.
    error NotAscending();
    error HighS();
    error Malformed();
    error NotInSequence();
    /// The new list is not of a greater height than the old one.
    error NotNewer();
    /// A threshold of which two could be reached by separate attesters, or that all together do not reach.
    error NoMajority();

    /// By these two anybody can compare all that this contract has ever stored with the chain.
    event AttestersChanged(uint64 height, bytes list);
    event Recorded(uint64 height, bytes32 id);

    /// Half of the order of secp256k1. Each signature has a twin with s above it.
    uint256 private constant HALF_ORDER = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0;
    /// Bytes of a list before its first attester: height and threshold, u64 each.
    uint256 private constant HEAD = 16;
    /// Bytes of an attester: address, and power u64.
    uint256 private constant ENTRY = 28;
    /// Bytes of a header of version 1 besides the chain's name.
    uint256 private constant HEADER_REST = 377;

    /// Names the chain.
    bytes32 public immutable genesisHash;
    KeptBytes private immutable _first;
    KeptBytes private _current;
    /// Final blocks that somebody has recorded. Calls about them need no signatures.
    mapping(bytes32 blockId => bool) public isRecorded;

    constructor(bytes32 genesisHash_, bytes memory list) {
        genesisHash = genesisHash_;
        _first = _believe(list);
    }

    /// The list of those whose signatures count: height u64, threshold u64, then address (20 bytes) and power u64 of each,
    /// strictly ascending by address.
    function attesters() public view returns (bytes memory) {
        return _contentOf(_current);
    }

    /// The list of this contract's creation, the only one that nobody signed. Who began with a false one could record false
    /// blocks, and then change to the true list. Before you rely on a contract that others made, check all data of its
    /// creation: another one can leave the same code and lists, and a false block that counts as recorded.
    function firstAttesters() external view returns (bytes memory) {
        return _contentOf(_first);
    }

    /// Believes another list from now on, if a quorum of the present attesters has signed it.
    function changeAttesters(bytes calldata list, bytes calldata signatures) external {
        // This comes first, so that a relayer who loses a race does not pay for signature checks, and learns why it lost.
        if (list.length >= HEAD && uint64(bytes8(list)) <= _wordAt(attesters(), 0) >> 192) revert NotNewer();
        _demandQuorum("attesters", bytes.concat(keccak256(list)), signatures);
        _believe(list);
    }

    /// Remembers a final block. Worth its price from the second call about the block on.
    function record(bytes calldata header, bytes calldata signatures) external {
        Block memory found = finalBlock(header, signatures);
        isRecorded[found.id] = true;
        emit Recorded(found.height, found.id);
    }

    /// A final block. `signatures` may be empty if it is recorded.
    function finalBlock(bytes calldata header, bytes calldata signatures) public view returns (Block memory found) {
        found.id = sha256(header);
        if (signatures.length > 0 || !isRecorded[found.id]) {
            _demandQuorum("block", bytes.concat(found.id), signatures);
        }
        // Version u16, and the chain's name with its length u8, come first.
        if (header.length < HEADER_REST || uint16(bytes2(header)) != 1) revert Malformed();
        uint256 nameBytes = uint8(header[2]);
        if (header.length != HEADER_REST + nameBytes) revert Malformed();
        bytes calldata rest = header[3 + nameBytes:];
        found.height = uint64(bytes8(rest));
        found.time = uint64(bytes8(rest[12:]));
        found.previousBlockId = bytes32(rest[20:]);
        found.sequenceRoot = bytes32(rest[198:]);
        found.messageCount = uint32(bytes4(rest[230:]));
        found.stateRoot = bytes32(rest[278:]);
    }

    /// A final message: its place never changes. Nothing is said about its truth. Anybody can send any data to DISEQ, also
    /// a copy of another's under a new id. So a contract that acts on data has to find a signature in them, over their
    /// content, itself, its chain and a number that it takes only once. The same data may have an earlier place too.
    function finalMessage(
        bytes calldata header,
        bytes calldata message,
        uint32 index,
        bytes32[] calldata path,
        bytes calldata signatures
    ) external view returns (Message memory found) {
        Block memory home = finalBlock(header, signatures);
        bytes32 id = sha256(message);
        if (!isLeaf(home.sequenceRoot, home.messageCount, id, index, path)) revert NotInSequence();
        found.id = id;
        found.height = home.height;
        found.index = index;
        (found.namespace, found.data) = _read(message);
    }

    /// All messages of a namespace in consecutive blocks, none missing. `range` is its length u8 and name, from u64, to u64,
    /// count u32 and root.
    function finalBatch(bytes calldata range, bytes calldata signatures) external view returns (Batch memory found) {
        _demandQuorum("batch", range, signatures);
        if (range.length < 54) revert Malformed();
        uint256 end = 1 + uint256(uint8(range[0]));
        if (range.length != end + 52) revert Malformed();
        found.namespace = range[1:end];
        found.from = uint64(bytes8(range[end:]));
        found.to = uint64(bytes8(range[end + 8:]));
        found.count = uint32(bytes4(range[end + 16:]));
        found.root = bytes32(range[end + 20:]);
        if (found.from > found.to) revert Malformed();
    }

    /// Whether a message's id is at place `index` among the `count` ids under a root: that of a block's sequence, or of a
    /// batch. The tree is that of RFC 9162.
    function isLeaf(bytes32 root, uint256 count, bytes32 id, uint256 index, bytes32[] calldata path)
        public
        view
        returns (bool)
    {
        if (index >= count) return false;
        bytes32 node = sha256(bytes.concat(bytes1(0), id));
        uint256 used;
        for (uint256 last = count - 1; last > 0; last >>= 1) {
            bool isRight = index & 1 == 1;
            // The last node of a level has no sibling if it is a left one, and moves up as it is.
            if (isRight || index < last) {
                if (used == path.length) return false;
                bytes32 sibling = path[used++];
                node = isRight ? _parentOf(sibling, node) : _parentOf(node, sibling);
            }
            index >>= 1;
        }
        return used == path.length && node == root;
    }

    function _believe(bytes memory list) private returns (KeptBytes kept) {
        if (list.length < HEAD || (list.length - HEAD) % ENTRY != 0) revert Malformed();
        uint256 total;
        uint256 previous;
        for (uint256 offset = HEAD; offset < list.length; offset += ENTRY) {
            uint256 entry = _wordAt(list, offset);
            if (entry >> 96 <= previous) revert NotAscending();
            previous = entry >> 96;
            total += uint64(entry >> 32);
        }
        uint256 threshold = uint64(_wordAt(list, 0) >> 128);
        if (threshold > total || 2 * threshold <= total) revert NoMajority();
        kept = new KeptBytes(list);
        _current = kept;
        emit AttestersChanged(uint64(_wordAt(list, 0) >> 192), list);
    }

    /// Reverts unless attesters with the threshold's power have signed the statement about this chain.
    function _demandQuorum(string memory kind, bytes memory statement, bytes calldata signatures) private view {
        if (signatures.length % 64 != 0) revert Malformed();
        bytes32 hash = keccak256(abi.encodePacked("diseq/1/ethereum-", kind, bytes1(0), genesisHash, statement));
        bytes32 digest = keccak256(abi.encodePacked("\x19Ethereum Signed Message:\n32", hash));
        bytes memory list = attesters();
        uint256 power;
        uint256 previous;
        uint256 next = HEAD;
        // Sizes of data in memory, and at most 2^10 powers below 2^64: no sum reaches 2^256.
        unchecked {
            for (uint256 offset; offset < signatures.length; offset += 64) {
                (bytes32 r, uint256 s) = _pairAt(signatures, offset);
                uint8 v = uint8(27 + (s >> 255));
                s &= type(uint256).max >> 1;
                if (s > HALF_ORDER) revert HighS();
                // 0 stands for an invalid signature, and is never above the one before.
                uint256 signer = uint160(ecrecover(digest, v, r, bytes32(s)));
                if (signer <= previous) revert NotAscending();
                previous = signer;
                // Both lists ascend, so each is read once.
                while (next < list.length && _wordAt(list, next) >> 96 < signer) next += ENTRY;
                if (next < list.length) {
                    uint256 entry = _wordAt(list, next);
                    if (entry >> 96 == signer) power += uint64(entry >> 32);
                }
            }
        }
        uint256 threshold = uint64(_wordAt(list, 0) >> 128);
        if (power < threshold) revert NoQuorum(power, threshold);
    }

    /// Namespace and data of an encoded message: flags u8, timestamp u32, namespace with its length u8 (flag 1), expiry u64
    /// (flag 2), data with their length u32.
    function _read(bytes calldata message) private pure returns (bytes memory namespace, bytes memory data) {
        uint256 flags = uint8(message[0]);
        uint256 offset = 5;
        if (flags & 1 != 0) {
            uint256 end = 6 + uint256(uint8(message[5]));
            namespace = message[6:end];
            offset = end;
        }
        if (flags & 2 != 0) offset += 8;
        uint256 size = uint32(bytes4(message[offset:offset + 4]));
        if (flags > 3 || message.length != offset + 4 + size) revert Malformed();
        data = message[offset + 4:];
    }

    function _contentOf(KeptBytes kept) private view returns (bytes memory content) {
        bytes memory code = address(kept).code;
        assembly ("memory-safe") {
            // The length moves over the first byte, which is no content.
            content := add(code, 1)
            mstore(content, sub(mload(code), 1))
        }
    }

    /// SHA-256 of 0x01, left and right, without the memory that `bytes.concat` would take on each level.
    function _parentOf(bytes32 left, bytes32 right) private view returns (bytes32 hash) {
        assembly ("memory-safe") {
            let free := mload(0x40)
            mstore8(free, 1)
            mstore(add(free, 1), left)
            mstore(add(free, 33), right)
            if iszero(staticcall(gas(), 2, free, 65, 0, 32)) { revert(0, 0) }
            hash := mload(0)
        }
    }

    /// 32 bytes from `at` on. Callers know that as many as they use are there.
    function _wordAt(bytes memory from, uint256 offset) private pure returns (uint256 word) {
        assembly ("memory-safe") {
            word := mload(add(add(from, 32), offset))
        }
    }

    /// 64 bytes from `at` on. The caller knows that they are there.
    function _pairAt(bytes calldata from, uint256 offset) private pure returns (bytes32 first, uint256 second) {
        assembly ("memory-safe") {
            first := calldataload(add(from.offset, offset))
            second := calldataload(add(from.offset, add(offset, 32)))
        }
    }
}
