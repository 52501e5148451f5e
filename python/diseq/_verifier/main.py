"""Verifies DISEQ's proofs, by the rules of docs/reference/proofs.md. Needs only Python 3.15 or later.

    diseq-verify GENESIS PROOF       prints what the proof proves, as JSON
    diseq-verify GENESIS SETS PROOF  the same with the set chain for a bare proof
    diseq-verify --checkpoint FILE GENESIS [SETS] PROOF
                                     the same, and also trusts that checkpoint
    diseq-verify audit --help        lists a namespace's messages and their senders, and checks that none is missing
    diseq-verify follow --help       consumes a namespace from untrusted nodes; the only command that uses the network

The exit code is 0 if everything holds, 1 if a check fails, and 2 for a wrong command line or an unreadable file.
"""

import json
import sys
from functools import partial

from .audit_command import run_audit
from .follow_command import run_follow
from .proofs import verify
from .refusals import Refused, demand
from .sent_json import read_sent_file
from .set_chains import read_sets
from .strict_json import parse_json
from .trust import is_checkpoint, read_genesis


def run_verify(genesis, *paths, checkpoint=None):
    trust = read_sent_file(genesis, read_genesis)
    if checkpoint is not None:
        trust = read_sent_file(checkpoint, lambda text: trust.with_checkpoint(parse_json(text)))
    for path in paths[:-1]:
        trust = read_sent_file(path, partial(add_sets, trust))
    print(json.dumps(read_sent_file(paths[-1], partial(verify, trust))))


def add_sets(trust, text: str):
    sets = parse_json(text)
    why = 'this is a checkpoint, which proves nothing; pass it as --checkpoint only if you trust its source'
    demand(not is_checkpoint(sets), 'other-type', why)
    return read_sets(trust, sets)


def main(arguments=None):
    arguments = sys.argv[1:] if arguments is None else arguments
    sys.stdout.reconfigure(errors='backslashreplace')
    try:
        if arguments[:1] == ['audit']:
            run_audit(arguments[1:])
        elif arguments[:1] == ['follow']:
            run_follow(arguments[1:])
        elif '--checkpoint' in arguments[:-1] and len(arguments) in (4, 5):
            at = arguments.index('--checkpoint')
            run_verify(*arguments[:at], *arguments[at + 2 :], checkpoint=arguments[at + 1])
        elif len(arguments) in (2, 3) and not any(each.startswith('--') for each in arguments):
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
