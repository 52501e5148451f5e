"""Command-line options that several commands have."""

import argparse

from .periods import parse_bound
from .refusals import Refused, demand
from .subjects import subject_of


def parser_of(command: str, description: str) -> argparse.ArgumentParser:
    """A parser that refuses an option whose value would replace an earlier one."""
    given = {}

    class Store(argparse.Action):
        def __call__(self, parser, options, value, flag=None) -> None:
            if given.get(self.dest, value) != value:
                parser.error('%s is given more than once, with different values; keep only one' % flag)
            given[self.dest] = value
            setattr(options, self.dest, value)

    parser = argparse.ArgumentParser(prog='diseq-verify ' + command, description=description)
    parser.register('action', None, Store)
    return parser


def time_option(text: str) -> int:
    try:
        return parse_bound(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def demand_file_names(options, *names):
    """An unset shell variable must not switch a check off."""
    for name in names:
        demand(getattr(options, name) != '', 'malformed', '--%s: expected a file name' % name.replace('_', '-'))


def add_subject_options(parser, description: str) -> None:
    parser.add_argument('--namespace', action='append', default=[], metavar='NAME', help=description + '; if repeated or with a final "*", the same as --namespaces')
    parser.add_argument('--namespaces', action='append', default=[], metavar='PATTERN', help='a name, in which a final "*" matches any rest; repeat it for several')


def subject_options(parser, options) -> dict:
    """The arguments of `subject_of`."""
    texts = options.namespace + options.namespaces
    if not texts:
        parser.error('the following arguments are required: --namespace or --namespaces')
    is_name = not options.namespaces and len(set(texts)) == 1 and not texts[0].endswith('*')
    arguments = {'namespace': texts[0]} if is_name else {'namespaces': texts}
    try:
        subject_of(**arguments)
    except Refused as refusal:
        parser.error('--namespace%s: %s' % ('s' * bool(options.namespaces), refusal.args[1]))
    return arguments
