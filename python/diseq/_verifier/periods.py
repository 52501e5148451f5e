"""The bounds of a period, and the block that proves its end (docs/protocol.md, N8)."""

import math
import re
from datetime import UTC, date, datetime, timedelta

from .refusals import demand

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
# ISO 8601, with or without separators.
DATE_TIME = r'(?ai)(\d{4})-?(\d\d)-?(\d\d)(?:[T ]?(\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)? ?(Z|UTC|[-+]\d\d(?::?\d\d)?)?'
YEAR, MONTH, DAY = r'(?:19|2\d)\d\d', '(?:0[1-9]|1[0-2])', r'(?:0[1-9]|[12]\d|3[01])'
# A year, or a date in any usual order with an optional time of day.
DIGITS_OF_DATE = rf'{YEAR}{MONTH}?|(?:(?:{YEAR}|\d\d){MONTH}{DAY}|(?:{DAY}{MONTH}|{MONTH}{DAY}){YEAR})(?:[0-2]\d(?:[0-5]\d){{0,2}})?'
# Earlier times have fewer than 13 digits, and no chain is that old.
EARLIEST_BOUND_MS = 10**12
CLOCK_TOLERANCE_MS = 60_000
IDLE_CHAIN_ADVICE = 'An idle chain makes no blocks, so send any message after that end, or set emptyBlockIntervalMs on the validators'


def time_text(ms: int) -> str:
    return (datetime(1970, 1, 1) + timedelta(milliseconds=ms)).isoformat(' ', 'milliseconds') + 'Z'


def mistake_in_digits(digits: str) -> str | None:
    """What a number looks like if it is not a time in milliseconds."""
    if len(digits) == 10:
        return 'seconds'
    if re.fullmatch(DIGITS_OF_DATE, digits):
        return 'a date'
    if len(digits) > 15:
        return 'microseconds'
    return 'a duration' if 0 < int(digits) < EARLIEST_BOUND_MS else None


def parse_bound(text: str) -> int:
    """Milliseconds since the Unix epoch, by the rule of the "diseq" command and the HTTP API. Raises ValueError."""
    text = re.sub(r'(?a)^\d{4}-\d\d-\d\d$', r'\g<0>T00:00Z', text.strip())
    expected = 'expected a time such as 2030-01-31T12:00:00Z, a date, or milliseconds since the Unix epoch'
    if re.fullmatch('[0-9]+', text):
        if mistake := mistake_in_digits(text):
            raise ValueError(expected + '; this looks like ' + mistake)
        return int(text)
    if not (match := re.fullmatch(DATE_TIME, text)):
        raise ValueError(expected)
    year, month, day, hours, minutes, seconds, fraction, zone = match.groups('')
    if not minutes:
        raise ValueError(expected + '; the time of day is missing')
    if not zone:
        raise ValueError(expected + '; the time zone is missing')
    offset, sign = re.sub('[^0-9]', '', zone).ljust(4, '0'), '-' if zone[0] == '-' else '+'
    try:
        # Python would take 24:00 for the next midnight, and an offset's 60 minutes for an hour.
        if int(hours) > 23 or int(offset[2:]) > 59:
            raise ValueError
        time = datetime.fromisoformat(f'{year}-{month}-{day}T{hours}:{minutes}:{seconds or "00"}.{fraction or "0"}{sign}{offset}')
    except ValueError:
        raise ValueError(expected + '; there is no such date or time') from None
    # Such an offset is more likely the end of a range, as in 09:00-17:00.
    if int(offset) > (1200 if sign == '-' else 1400):
        raise ValueError(expected + '; no time zone has the offset ' + zone)
    return time_of(time)


def time_of(since, name: str = 'since') -> int:
    """Milliseconds since the Unix epoch, from these, a datetime with a time zone, or a date in UTC. A time before every
    chain becomes 0, so that the result is itself a valid bound. Raises ValueError."""
    if isinstance(since, date) and not isinstance(since, datetime):
        since = datetime(since.year, since.month, since.day, tzinfo=UTC)
    if isinstance(since, datetime) and since.utcoffset() is not None:
        ms = (since - EPOCH) // timedelta(milliseconds=1)
        return 0 if ms < EARLIEST_BOUND_MS else ms
    is_number = isinstance(since, (int, float)) and 0 <= since < math.inf
    mistake = mistake_in_digits(str(int(since))) if is_number else None
    if type(since) is int and is_number and not mistake:
        return since
    hint = '; this looks like ' + mistake if mistake else ''
    raise ValueError(name + ': expected a time with a time zone, or milliseconds since the Unix epoch' + hint)


def now_ms() -> int:
    return time_of(datetime.now(UTC))


def until_of(until, since, last):
    """The argument `until` in milliseconds, or None. Raises ValueError."""
    if until is None:
        return None
    if last not in (None, math.inf):
        raise ValueError('until: give either this argument or last')
    if time_of(until, 'until') < time_of(since or 0):
        raise ValueError('until: it is before since')
    return time_of(until, 'until')


def demand_not_ahead(block, code: str) -> None:
    """For the first block at or after the end of a period. Block times never decrease, so after one block from a clock that
    was ahead, later messages are dated in the future too. Such a block would make every period up to its time look empty."""
    now = now_ms()
    why = (
        "block %d cannot prove the end of the period, because it is dated %s and this machine's clock says %s. "
        "Correct this clock if it is wrong. Otherwise a validator's clock was ahead, so select these blocks by height"
    )
    demand(block.time <= now + CLOCK_TOLERANCE_MS, code, why % (block.height, time_text(block.time), time_text(now)))
