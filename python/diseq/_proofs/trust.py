"""Offline verification, by the rules of the verifier."""

import json
import os
from collections.abc import Mapping
from typing import Any

from .._errors import checking, reading_arguments
from .._verifier.files import decode_text
from .._verifier.files import text_of as text_of_file
from .._verifier.proofs import verify
from .._verifier.refusals import naming
from .._verifier.sent_json import original_json
from .._verifier.strict_json import parse_json
from .._verifier.trust import read_genesis

type Json = str | bytes | os.PathLike[str] | Mapping[str, Any]
"""A JSON object: parsed, as text, or the path of its file."""


def text_of(source: Json) -> str:
    if isinstance(source, Mapping):
        return json.dumps(dict(source))
    if isinstance(source, bytes):
        return decode_text(source)
    if isinstance(source, str) and source.lstrip('\ufeff \t\r\n').startswith('{'):
        return source
    return str(text_of_file(os.fspath(source)))


def sent_text_of(source: Json) -> str:
    """Undoes what email and chat do to a file. Such text may start with a greeting or a fence."""
    if isinstance(source, str) and '{' in source and '\n' in source:
        return original_json(source)
    return original_json(text_of(source))


class Trust:
    """A network's genesis file, and optionally a checkpoint. Both must come from a source that you trust.

    Each is a path, JSON text, or parsed JSON. Raises ValueError if one is invalid.
    """

    def __init__(self, genesis: Json, checkpoint: Json | None = None) -> None:
        with reading_arguments():
            self._genesis = self._anchor = read_genesis(sent_text_of(genesis))
            self._checkpoint = None
            if checkpoint is not None:
                with naming('checkpoint'):
                    self._checkpoint = parse_json(sent_text_of(checkpoint))
                    self._anchor = self._genesis.with_checkpoint(self._checkpoint)

    @property
    def genesis_hash(self) -> str:
        """Identifies the network."""
        return str(self._genesis.hash.hex())

    def verify(self, proof: Json) -> dict[str, Any]:
        """Returns what a proof proves, as `diseq-verify` prints it. Raises VerificationError.

        A valid proof may be of anything, so compare the result with what you expect.
        """
        with checking():
            return dict(verify(self._anchor, text_of(proof)))
