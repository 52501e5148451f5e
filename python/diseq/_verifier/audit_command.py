"""`diseq-verify audit`."""

import json
import sys
from datetime import datetime, timedelta

from .audit import Audit
from .files import open_text, read_file
from .options import add_subject_options, demand_file_names, parser_of, subject_options
from .refusals import naming, printable, quoted
from .senders import SKIP_WORDS, count_text, read_senders
from .sent_json import read_sent_file
from .subjects import subject_of
from .trust import read_checkpoint, read_genesis


def run_audit(arguments):
    parser = parser_of('audit', Audit.__doc__.replace('Follows', 'Checks'))
    parser.add_argument('exports', nargs='+', metavar='EXPORT', help='files with one proof per line, oldest first')
    parser.add_argument('--genesis', required=True, metavar='FILE', help='the genesis file, from a trusted source')
    add_subject_options(parser, 'the namespace that the export must be of')
    parser.add_argument('--senders', metavar='FILE', help='list only these senders: a public key and a name per line')
    parser.add_argument('--checkpoint', metavar='FILE', help='a block that the export must contain ("diseq checkpoint")')
    parser.add_argument('--from', dest='first', type=int, default=1, metavar='HEIGHT', help='its first block (default: 1)')
    parser.add_argument('--json', action='store_true', help='print a line of JSON per entry, with the content in hex')
    options = parser.parse_args(arguments)
    subject = subject_of(**subject_options(parser, options))
    demand_file_names(options, 'genesis', 'senders', 'checkpoint')
    trust = read_sent_file(options.genesis, read_genesis)
    senders = options.senders and read_file(options.senders, read_senders)
    checkpoint = options.checkpoint and read_sent_file(options.checkpoint, lambda text: read_checkpoint(trust, text))
    audit = Audit(trust, subject, options.first, checkpoint, senders)
    for path in options.exports:
        with open_text(path) as file:
            for number, line in enumerate(file, 1):
                if line.strip():
                    with naming('line %d' % number):
                        audit.add(line)
    audit.finish()

    for each in audit.entries:
        name = each.get('senderName') or each['sender'] or '(%s)' % SKIP_WORDS[each['reason']].replace('with a ', '')
        namespace = ' [%s]' % printable(each['namespace']) if 'namespace' in each else ''
        columns = (time_text(each['time']), each['height'], each['index'], namespace, printable(name), content_text(each['content']))
        print(json.dumps(each) if options.json else '%s  %d/%d%s  %s  %s' % columns)
    notes = ['OK: nothing is missing from block %d to block %d (%s). Entries: %d.'
             % (audit.first, audit.last['height'], time_text(audit.last['time']), len(audit.entries))]  # fmt: skip
    if audit.reasons:
        notes.append(('Skipped %s.' if senders else 'No sender for %s.') % count_text(audit.reasons))
    if not checkpoint:
        notes.append('Later blocks may exist: pass --checkpoint to detect a truncated export.')
        notes.append('Without a checkpoint, this assumes that no quorum of present or former validators signed another history.')
    elif audit.last['height'] > checkpoint['height']:
        notes.append('The blocks after the checkpoint, block %d, rest on the signatures of the validators since.' % checkpoint['height'])
    sys.stdout.flush()
    print('\n'.join(options.notes + notes), file=sys.stderr)


def time_text(ms):
    return (datetime(1970, 1, 1) + timedelta(milliseconds=ms)).isoformat(' ', 'milliseconds') + 'Z'


def content_text(digits):
    try:
        return quoted(bytes.fromhex(digits).decode())
    except UnicodeDecodeError:
        return '0x' + digits
