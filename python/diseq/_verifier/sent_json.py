"""Genesis files and checkpoints that came by email or chat, which wrap lines and add quotes, greetings or fences."""

import json
import re

from .files import read_file

# A peer id is the shortest generated value. Longer ones are keys, signatures and encoded bytes.
MACHINE_VALUE_LENGTH = 40


def read_sent_file(path, parse):
    return read_file(path, lambda text: parse(original_json(text)))


def original_json(text: str) -> str:
    """The text is unchanged if it is already JSON, or contains none."""
    if is_json(text):
        return text
    unquoted = re.sub(r'(?m)^(?:[>|] ?)+', '', text)
    found = unquoted[unquoted.find('{') : unquoted.rfind('}') + 1]
    if '"' not in found:
        found = re.sub(r'[\u201c-\u201e]', '"', found)
    found = re.sub(r'(?s)"[^"\\]*(?:\\.[^"\\]*)*"|[^"]+', lambda match: original_part(match[0]), found)
    return found if is_json(found) else text


def original_part(part: str) -> str:
    """Restores a string, or the text between two. Names are wrapped at spaces, keys anywhere."""
    if not part.startswith('"'):
        return re.sub(r'[\xa0\u1680\u2000-\u200b\u202f\u205f\u3000\ufeff]', ' ', part)
    lines = re.split(r'\s*\n\s*', part)
    joined = ''.join(lines)
    return joined if len(joined) > MACHINE_VALUE_LENGTH and not re.search(r'\s', joined) else ' '.join(lines)


def is_json(text: str) -> bool:
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True
