"""`diseq-verify audit`."""

import json
import sys
from tempfile import SpooledTemporaryFile

from .audit import Audit
from .files import open_text, read_file, within_limit
from .options import add_subject_options, demand_file_names, parser_of, subject_options, time_option
from .periods import time_text
from .refusals import demand, naming, printable, quoted
from .senders import SKIP_WORDS, count_text, read_senders
from .sent_json import read_sent_file
from .strict_json import MAX_CHARACTERS
from .subjects import subject_of, subject_text
from .trust import read_checkpoint, read_genesis


def run_audit(arguments):
    parser = parser_of('audit', Audit.__doc__.replace('Follows', 'Checks'))
    parser.add_argument('exports', nargs='+', metavar='EXPORT', help='files with one proof per line, oldest first')
    parser.add_argument('--genesis', required=True, metavar='FILE', help='the genesis file, from a trusted source')
    add_subject_options(parser, 'the namespace that the export must be of')
    parser.add_argument('--senders', metavar='FILE', help='list only these senders: a public key and a name per line')
    parser.add_argument('--checkpoint', metavar='FILE', help='a block that the export must contain ("diseq checkpoint")')
    start = parser.add_mutually_exclusive_group()
    start.add_argument('--from', dest='first', type=int, metavar='HEIGHT', help='its first block (default: 1)')
    start.add_argument('--since', type=time_option, metavar='TIME', help='audit the period from this time on, such as 2030-01-31T09:00:00Z')
    parser.add_argument('--until', type=time_option, metavar='TIME', help='audit the period before this time')
    parser.add_argument('--json', action='store_true', help='print a line of JSON per entry, with the content in hex')
    options = parser.parse_args(arguments)
    subject = subject_of(**subject_options(parser, options))
    demand_file_names(options, 'genesis', 'senders', 'checkpoint')
    trust = read_sent_file(options.genesis, read_genesis)
    senders = options.senders and read_file(options.senders, read_senders)
    checkpoint = options.checkpoint and read_sent_file(options.checkpoint, lambda text: read_checkpoint(trust, text))
    if None not in (options.since, options.until) and options.until < options.since:
        parser.error('--until is before --since')
    first = 1 if options.first is None and options.since is None else options.first
    audit, count = Audit(trust, subject, first, checkpoint, senders, options.since, options.until), 0
    # Nothing is printed before the whole export has been checked, and it may not fit in memory.
    with SpooledTemporaryFile(2**20, 'w+', encoding='utf-8') as lines:
        for path in options.exports:
            audit.begin_export()
            with open_text(path) as file:
                for number, line in enumerate(iter(lambda: file.readline(MAX_CHARACTERS + 1), ''), 1):
                    with naming('line %d' % number):
                        for entry in audit.add(proof_line(line)) if line.strip() else []:
                            print(json.dumps(entry) if options.json else entry_text(entry), file=lines)
                            count += 1
        audit.finish()
        lines.seek(0)
        sys.stdout.writelines(lines)
    notes = ['OK: nothing is missing %s in %s. Entries: %d.' % (coverage_text(audit, options), subject_text(subject), count)]
    if audit.reasons:
        notes.append(('Skipped %s.' if senders else 'No sender for %s.') % count_text(audit.reasons))
    if not checkpoint:
        if options.until is None:
            notes.append('Later blocks may exist: pass --checkpoint to detect a truncated export.')
        notes.append('Without a checkpoint, this assumes that no quorum of present or former validators signed another history.')
    elif audit.last['height'] > checkpoint['height']:
        notes.append('The blocks after the checkpoint, block %d, rest on the signatures of the validators since.' % checkpoint['height'])
    sys.stdout.flush()
    print('\n'.join(notes), file=sys.stderr)


def proof_line(line: str) -> str:
    why = 'expected one proof per line, as "diseq proof" prints them; "jq -c" restores that'
    demand(within_limit(line).strip() != '{' and not line.lstrip().startswith('['), 'malformed', why)
    return line


def coverage_text(audit: Audit, options) -> str:
    first, last = ((height, time_text(time)) for height, time in [(audit.first, audit.start.time), (audit.last['height'], audit.last['time'])])
    if options.since is None and options.until is None:
        return 'from block %d to block %d (%s to %s)' % (first[0], last[0], first[1], last[1])
    start = 'block %d (%s)' % first if options.since is None else time_text(options.since)
    end = 'to block %d (%s)' % last if options.until is None else 'until ' + time_text(options.until)
    return 'from %s %s, as blocks %d to %d prove,' % (start, end, first[0], last[0])


def entry_text(entry: dict) -> str:
    name = entry.get('senderName') or entry['sender'] or '(%s)' % SKIP_WORDS[entry['reason']].replace('with a ', '')
    namespace = ' [%s]' % printable(entry['namespace']) if 'namespace' in entry else ''
    columns = time_text(entry['time']), entry['height'], entry['index'], namespace, printable(name), content_text(entry['content'])
    if 'requestKeyHash' in entry:
        return '%s  %d/%d%s  %s  %s  request %s' % (*columns, entry['requestKeyHash'])
    return '%s  %d/%d%s  %s  %s' % columns + '  may be a split blob' * ('mayBeSplitBlob' in entry)


def content_text(digits):
    try:
        return quoted(bytes.fromhex(digits).decode())
    except UnicodeDecodeError:
        return '0x' + digits
