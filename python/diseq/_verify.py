"""Offline verification, by the rules of diseq_verify."""

import json
import os
from collections.abc import Mapping
from typing import Any

import diseq_verify

from ._errors import checking, reading_arguments

Json = str | bytes | os.PathLike[str] | Mapping[str, Any]
"""A JSON object: parsed, as text, or the path of its file."""


def text_of(source: Json) -> str:
    if isinstance(source, Mapping):
        return json.dumps(dict(source))
    if isinstance(source, bytes):
        return source.decode(json.detect_encoding(source), errors='replace')
    if isinstance(source, str) and source.lstrip('\ufeff \t\r\n').startswith('{'):
        return source
    return str(diseq_verify.text_of(os.fspath(source)))


class Trust:
    """A network's genesis file, and optionally a checkpoint. Both must come from a source that you trust.

    Each is a path, JSON text, or parsed JSON. Raises ValueError if one is invalid.
    """

    def __init__(self, genesis: Json, checkpoint: Json | None = None) -> None:
        with reading_arguments():
            self._genesis = self._anchor = diseq_verify.read_genesis(text_of(genesis))
            self._checkpoint = None
            if checkpoint is not None:
                with diseq_verify.naming('checkpoint'):
                    self._checkpoint = diseq_verify.parse_json(text_of(checkpoint))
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
            return dict(diseq_verify.verify(self._anchor, text_of(proof)))
