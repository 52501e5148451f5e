"""Verifies DISEQ's proofs, by the rules of docs/reference/proofs.md. Needs only Python 3.9 or later.

    diseq-verify GENESIS PROOF       prints what the proof proves, as JSON
    diseq-verify GENESIS SETS PROOF  the same from a checkpoint, or with the set chain for a bare proof
    diseq-verify audit --help        lists a namespace's messages and their senders, and checks that none is missing
    diseq-verify follow --help       consumes a namespace from untrusted nodes; the only command that uses the network

The exit code is 0 if everything holds, 1 if a check fails, and 2 for a wrong command line or an unreadable file.
"""

import json
import sys

from .audit_command import run_audit
from .files import open_text, read_file
from .follow_command import run_follow
from .proofs import verify
from .refusals import Refused
from .sent_json import original_json, read_sent_file
from .set_chains import read_sets
from .strict_json import parse_json
from .trust import is_checkpoint, read_genesis


def run_verify(genesis, *paths):
    trust = read_sent_file(genesis, read_genesis)
    for path in paths[:-1]:
        with open_text(path) as file:
            basis = parse_json(original_json(file.read()))
            trust = trust.with_checkpoint(basis) if is_checkpoint(basis) else read_sets(trust, basis)
        if trust.checkpoint:
            note = 'a checkpoint, not a proof: the verdict holds only if you trust its source'
            print('diseq-verify: %s is %s' % (path, note), file=sys.stderr)
    print(json.dumps(read_file(paths[-1], lambda text: verify(trust, text))))


def main(arguments=None):
    arguments = sys.argv[1:] if arguments is None else arguments
    sys.stdout.reconfigure(errors='backslashreplace')
    try:
        if arguments[:1] == ['audit']:
            run_audit(arguments[1:])
        elif arguments[:1] == ['follow']:
            run_follow(arguments[1:])
        elif len(arguments) in (2, 3):
            run_verify(*arguments)
        elif arguments in (['--help'], ['-h']):
            print(__doc__)
        else:
            print(__doc__, file=sys.stderr)
            return 2
        return 0
    except Refused as refusal:
        parts = [*getattr(refusal, 'places', []), 'refused', *refusal.args]
        print('diseq-verify: %s' % ': '.join(part for part in parts if part), file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    except OSError as error:
        print('diseq-verify: %s: %s' % (error.filename or 'output', error.strerror), file=sys.stderr)
        return 2
