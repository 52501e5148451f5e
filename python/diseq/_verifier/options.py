"""Command-line options that several commands have."""

import argparse

from .refusals import Refused, demand
from .subjects import selection_of


def parser_of(command: str, description: str) -> argparse.ArgumentParser:
    """A parser whose result has `notes` of the options whose value has replaced an earlier one."""
    given = {}

    class Store(argparse.Action):
        def __call__(self, parser, options, value, flag=None) -> None:
            if given.get(self.dest, value) != value:
                options.notes.append('diseq-verify: %s is given more than once; the last value is used' % flag)
            given[self.dest] = value
            setattr(options, self.dest, value)

    parser = argparse.ArgumentParser(prog='diseq-verify ' + command, description=description)
    parser.register('action', None, Store)
    parser.set_defaults(notes=[])
    return parser


def demand_file_names(options, *names):
    """An unset shell variable must not switch a check off."""
    for name in names:
        demand(getattr(options, name) != '', 'malformed', '--%s: expected a file name' % name.replace('_', '-'))


def add_subject_options(parser, description: str) -> None:
    parser.add_argument('--namespace', action='append', default=[], metavar='NAME', help=description + '; if repeated, the same as --namespaces')
    parser.add_argument('--namespaces', action='append', default=[], metavar='PATTERN', help='a name, in which a final "*" matches any rest; repeat it for several')


def subject_options(parser, options) -> dict:
    """A --namespace on its own is a name even if it ends in `*`, because names may."""
    if not options.namespace and not options.namespaces:
        parser.error('the following arguments are required: --namespace or --namespaces')
    if not options.namespaces and len(set(options.namespace)) == 1:
        return {'namespace': options.namespace[0]}
    try:
        return {'namespaces': selection_of(options.namespace + options.namespaces)}
    except Refused as refusal:
        parser.error('--namespaces: %s' % refusal.args[1])
