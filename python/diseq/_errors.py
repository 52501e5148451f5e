"""The package's errors. Programs branch on the class and on `code`; the message is a sentence for people."""

import copy
import socket
import time
from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from ._messages import Message, Sent
from ._verifier.refusals import Refused, printable


class Error(Exception):
    """The base class. Invalid arguments raise TypeError or ValueError instead."""

    sent: Sequence[Sent] = ()
    """After `send_many`: the messages that were accepted. Continue with `unsent`."""
    unsent: Sequence[Message] = ()
    """The messages that the call had taken, and that no node has acknowledged."""
    may_become_final = False
    """Whether a node may have stored some of `unsent`; after a wait, whether any of its messages may become final."""
    index: int | None = None
    """Which of the call's messages has caused the error, counted from 0, if that is known."""
    ids: Sequence[str] = ()
    """After `close`, and for OutcomeUnknownError: the sent messages that are not known to be final."""
    # The same as `index`, counted from the start of the request, which other calls may share.
    _index_in_request: int | None = None
    # A retry at the same node cannot help.
    _is_permanent = False
    # The request has certainly stored nothing.
    _is_undelivered = False
    # The node has declined a write because it is catching up or its disk is stalled, so it is there and may recover.
    _is_recovering = False
    # If a repeat is too old for the node: the lowest `since` that it accepts.
    _min_since: float = 0
    # The node's reason code, if it is not ready and later blocks may have what it did not find.
    _not_ready: str | None = None

    def __init__(
        self, message: str, *, code: str | None = None, node: str | None = None, status: int | None = None
    ) -> None:
        super().__init__(message)
        # An error without a code was rebuilt from its text, as by Celery, so it must not call a message withdrawn.
        self.may_become_final = code is None
        self.code = code or ''
        """The node's problem code, such as `over-quota`, or the name of the check that failed."""
        self.node = node
        """The node's URL, without credentials."""
        self.status = status
        """The HTTP status, if there was a response."""
        self._at = time.monotonic()

    @property
    def _is_lasting(self) -> bool:
        """Whether somebody probably has to change something. A retry may still help: a name can return."""
        is_unknown_host = getattr(self.__cause__, 'errno', None) == socket.EAI_NONAME
        return self._is_permanent or is_unknown_host or self.code == 'bad-reply' or isinstance(self, VerificationError)


class UnavailableError(Error):
    """No node gave a usable response. Messages may have been accepted all the same; sending them again is safe."""


class BusyError(UnavailableError):
    """The nodes are overloaded, or the account is over its quota."""

    retry_after: float = 1
    """The delay that the node asked for, in seconds."""


class RefusedError(Error):
    """The request is invalid, or asks for something that the nodes do not have."""


class DeniedError(RefusedError):
    """No node accepts the credentials (401), or the account lacks the right (403)."""


class DuplicateError(Error):
    """Unsigned messages repeat earlier ones, and so would not be sequenced. `ids` are those of `stored`."""

    duplicates: Sequence[int] = ()
    """The indexes of the repeats among the call's messages. `index` is the first."""
    stored: Sequence[int] = ()
    """The indexes of the other messages that a node has acknowledged."""


class VerificationError(Error):
    """A proof or cursor is invalid, or the nodes belong to another network."""


class OutcomeUnknownError(UnavailableError):
    """The messages of `ids` may be final, but the client can neither deliver them nor prove that.

    `code` says why, such as `expired` or `pruned`. It is `stopped` for a later call, which must not overtake them.
    """


class WaitTimeoutError(Error, TimeoutError):
    """A message is not final yet. It may still become final."""


class DeadlineError(UnavailableError, WaitTimeoutError):
    """The call's `timeout` passed before a node responded."""


class AbortedError(Error):
    """The client was closed during the call."""


def timed_out(timeout: float, node: str) -> Error:
    return DeadlineError(f'no node responded within the timeout of {timeout:g} s', code='timeout', node=node)


def aborted() -> Error:
    return AbortedError('the client was closed', code='aborted')


def too_old(node: str, min_since: float) -> Error:
    why = 'may have pruned blocks in which the messages are final; look them up at an archive node'
    error = UnavailableError(f'{node} {why}', code='pruned', node=node, status=410)
    error._min_since = min_since
    return error


def busy(node: str, why: str, code: str) -> Error:
    """The client has found that the node cannot take a request yet."""
    error = BusyError(f'{node} {why}', code=code, node=node)
    error.retry_after = 0
    return error


def rejection(node: str, state: Mapping[str, Any]) -> Error:
    """The node says that a message cannot become final. That proves nothing."""
    why = printable(f'{state["state"]}: {state["reason"]}' if 'reason' in state else state['state'])
    return RefusedError(f'{node} reports the message as {why}', code=state['state'], node=node)


def expiry(node: str) -> Error:
    return RefusedError(f'the expiry has passed at {node}', code='expired', node=node)


def outcome_unknown(cause: Error, ids: Sequence[str]) -> Error:
    """For a call that sends or awaits the messages."""
    remedy = 'a message may be final all the same, so do not sign it again unless check_delivery says never'
    sentence = f'the outcome is unknown ({cause}); {remedy}'
    error = OutcomeUnknownError(sentence, code=cause.code, node=cause.node, status=cause.status)
    error.ids, error.may_become_final = ids, True
    return error


def namespace_stopped(cause: Error, ids: Sequence[str]) -> Error:
    """For a later call, which must not overtake the messages."""
    why = f'the outcome of {len(ids)} of its earlier messages is unknown ({cause})'
    sentence = f'the namespace is stopped, because {why}; find out whether they are final, then close the client'
    error = OutcomeUnknownError(sentence, code='stopped', node=cause.node)
    error.ids, error.__cause__ = ids, cause
    return error


def duplicate(duplicates: Sequence[int], stored: Sequence[int], ids: Sequence[str], node: str | None = None) -> Error:
    listed = ', '.join(map(str, duplicates[:5])) + (f' and {len(duplicates) - 5} more' if len(duplicates) > 5 else '')
    repeats = (
        f'messages {listed} repeat earlier ones' if len(duplicates) > 1 else f'message {listed} repeats an earlier one'
    )
    remedies = 'give each event an id in its data; if repeats are retries, pass repeats_are_retries=True to the client'
    others = f'; {len(stored)} of the others got stored' if stored else ''
    error = DuplicateError(f'{repeats}{others}. If they are separate events, {remedies}', code='duplicate', node=node)
    error.duplicates, error.stored, error.ids, error.index = duplicates, stored, ids, duplicates[0]
    return error


def copy_of[E: BaseException](error: E) -> E:
    """For one of several calls that failed together. Each describes its own messages, and has its own traceback."""
    try:
        own = copy.copy(error)
    except Exception:
        # The constructor of a program's own class need not accept `args`.
        own = type(error).__new__(type(error), *error.args)
        vars(own).update(vars(error))
    # A frozen dataclass refuses an ordinary assignment.
    for name in 'args', '__cause__':
        BaseException.__setattr__(own, name, getattr(error, name))
    return own


_CLASS_OF_REASON: dict[str, type[Error]] = {
    'unreachable': UnavailableError,
    'behind': UnavailableError,
    'bad-reply': UnavailableError,
    'denied': DeniedError,
    'pruned': RefusedError,
}


def sentence_of(refusal: Refused, *parts: str) -> str:
    return ': '.join(filter(None, [*getattr(refusal, 'places', []), *parts]))


@contextmanager
def checking(node: str | None = None) -> Generator[None]:
    """Turns the verifier's refusals into the package's errors."""
    try:
        yield
    except Refused as refusal:
        reason = refusal.args[0]
        kind = _CLASS_OF_REASON.get(reason, VerificationError)
        raise kind(sentence_of(refusal, node or '', *refusal.args), code=reason, node=node) from refusal.__cause__


@contextmanager
def waiting() -> Generator[None]:
    """Records on the error that ends a wait, of whatever class, whether the messages may still become final."""
    try:
        yield
    except BaseException as error:
        if not isinstance(error, DuplicateError):
            vars(error)['may_become_final'] = True
        # From a wait, the code `timeout` means that a node did respond.
        if isinstance(error, DeadlineError):
            error.code = 'unreachable'
        raise


@contextmanager
def reading_arguments() -> Generator[None]:
    """Turns the verifier's refusals into ValueError."""
    try:
        yield
    except Refused as refusal:
        raise ValueError(sentence_of(refusal, *filter(None, refusal.args[1:])) or refusal.args[0]) from None
