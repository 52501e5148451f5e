"""`diseq-verify follow`."""

import json
import math
import os
import sys
from contextlib import ExitStack

from .consumer import consume
from .failover import once_a_minute
from .files import read_file
from .follow_output import CursorFile, ends_within_line, is_piped, write_whole
from .options import add_subject_options, demand_file_names, parser_of, subject_options, time_option
from .refusals import demand
from .senders import senders_in
from .sent_json import read_sent_file
from .strict_json import base64_text, parse_json
from .tokens import nodes_with_tokens
from .trust import read_genesis


def height_or_latest(text: str):
    return text if text == 'latest' else int(text)


def run_follow(arguments):
    description = 'Prints the items of a namespace as JSON, like "diseq follow --light --items", verified and without gaps.'
    parser = parser_of('follow', description)
    parser.add_argument('--genesis', required=True, metavar='FILE', help='the genesis file, from a trusted source')
    add_subject_options(parser, 'the namespace to read')
    parser.add_argument('--node', required=True, action='append', metavar='URL', help='repeat it to fail over between nodes')
    tokens = 'lines of "URL TOKEN", reread after a rotation (DISEQ_TOKEN_FILE); or set DISEQ_TOKEN for one node'
    parser.add_argument('--token-file', default=os.environ.get('DISEQ_TOKEN_FILE') or None, metavar='FILE', help=tokens)
    parser.add_argument('--cursor', metavar='FILE', help='resume from this file if it exists, and update it after each page')
    parser.add_argument('--allow-dropped-lines', action='store_true', help='save and resume from a position although the output is a pipe; if the program that reads it fails, the lines that it has not handled are lost')
    parser.add_argument('--senders', metavar='FILE', help='skip the messages of all other senders')
    parser.add_argument('--checkpoint', metavar='FILE', help='a block to trust ("diseq checkpoint")')
    parser.add_argument('--from', dest='first', type=height_or_latest, default=1, metavar='HEIGHT', help='without a cursor: the first block, or after the "latest"')
    parser.add_argument('--since', type=time_option, metavar='TIME', help='without a cursor: start at this time, such as 2030-01-31T12:00:00Z, or on this date in UTC')
    end = parser.add_mutually_exclusive_group()
    end.add_argument('--until', type=time_option, metavar='TIME', help='stop before this time; fails if no later block proves that end yet')
    end.add_argument('--to', dest='last', type=height_or_latest, default=math.inf, metavar='HEIGHT', help='stop after this block, or "latest"')
    options = parser.parse_args(arguments)
    subject = subject_options(parser, options)
    if options.until is not None and options.until < (options.since or 0):
        parser.error('--until is before --since')
    demand_file_names(options, 'genesis', 'cursor', 'senders', 'checkpoint', 'token_file')

    @once_a_minute
    def report(url, refusal):
        print('diseq-verify: %s' % ': '.join(part for part in [url, *refusal.args] if part), file=sys.stderr)

    def read_object(text):
        value = parse_json(text)
        demand(isinstance(value, dict), 'malformed', 'expected an object')
        return value

    def read_cursor(text):
        cursor = read_object(text)
        why = "the last run wrote to a pipe, and the program that read it may not have handled every line; write that program's last cursor to this file, delete the file to start over, or pass --allow-dropped-lines"
        demand(not cursor.pop('isUnconfirmed', False) or options.allow_dropped_lines, 'unconfirmed', why)
        return cursor

    trust = read_sent_file(options.genesis, read_genesis)
    senders = options.senders and senders_in(options.senders)
    checkpoint = options.checkpoint and read_sent_file(options.checkpoint, read_object)
    nodes = nodes_with_tokens(options.node, os.environ.get('DISEQ_TOKEN', ''), options.token_file)
    with ExitStack() as stack:
        file = options.cursor and stack.enter_context(CursorFile(options.cursor))
        cursor = read_file(options.cursor, read_cursor) if file and os.path.lexists(options.cursor) else None
        needs_confirmation, mark = is_piped(1) and not options.allow_dropped_lines, {}
        start = '\n' if ends_within_line(1) else ''
        arguments = cursor, options.first, options.last, senders, checkpoint, report, options.since
        for item in consume(trust, nodes, subject.get('namespace'), *arguments, namespaces=subject.get('namespaces'), until=options.until):
            write_whole(1, start + json.dumps(item, separators=(',', ':'), default=base64_text) + '\n')
            if start:
                print('diseq-verify: standard output ended with an incomplete line, which is left in place', file=sys.stderr)
            start = ''
            # Once a message has gone into a pipe, only the program that reads it knows where to resume.
            if needs_confirmation and item['kind'] == 'message':
                mark = {'isUnconfirmed': True}
            if file and item['kind'] == 'progress':
                file.save(item['cursor'] | mark)
