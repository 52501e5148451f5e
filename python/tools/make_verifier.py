"""Writes diseq_verify.py from the modules of diseq/_verifier. With --check, only fails if that file is out of date."""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
SOURCES, TARGET = ROOT / 'diseq/_verifier', ROOT / 'diseq_verify.py'
# pip checks the version for the package, but nothing does for a copy of the file.
VERSION_CHECK = """import sys

if sys.version_info < (3, 15):
    print(f'diseq-verify requires Python 3.15 or newer, but this is {sys.version.split()[0]}.', file=sys.stderr)
    sys.exit(2)
"""


class Module:
    """A docstring, then imports, then the body."""

    def __init__(self, name: str) -> None:
        text = (SOURCES / f'{name}.py').read_text('utf-8')
        tree = ast.parse(text)
        self.name, self.doc = name, ast.get_docstring(tree, clean=False) or ''
        self.imports = [each for each in tree.body if isinstance(each, (ast.Import, ast.ImportFrom))]
        head, self.statements = tree.body[: 1 + len(self.imports)], tree.body[1 + len(self.imports) :]
        if not self.doc or head[1:] != self.imports:
            sys.exit(f'{name}.py: expected a docstring, and then all imports')
        if any(alias.asname for each in self.imports for alias in each.names):
            sys.exit(f'{name}.py: an import cannot be renamed, because the modules share one namespace')
        self.body = '\n'.join(text.split('\n')[head[-1].end_lineno :]).strip('\n')

    def siblings(self) -> list[str]:
        return [str(each.module) for each in self.imports if isinstance(each, ast.ImportFrom) and each.level]

    def libraries(self) -> Iterator[tuple[str, str]]:
        """The module and name of each absolute import. The module is empty for a plain `import`."""
        for each in self.imports:
            if isinstance(each, ast.Import):
                yield from (('', alias.name) for alias in each.names)
            elif not each.level:
                yield from ((str(each.module), alias.name) for alias in each.names)

    def names(self) -> Iterator[str]:
        for each in self.statements:
            if isinstance(each, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
                yield each.name
            else:
                found = (node for node in ast.walk(each) if isinstance(node, ast.Name))
                yield from (node.id for node in found if isinstance(node.ctx, ast.Store))

    def section(self) -> str:
        comments = ['The command line.'] if self.name == 'main' else self.doc.splitlines()
        title = f'# --- {self.name} '.ljust(119, '-')
        return '\n'.join([title, *(f'# {line}' for line in comments if line), '', '', self.body])


def add_with_imports(name: str, modules: dict[str, Module], path: tuple[str, ...] = ()) -> None:
    """Adds a module after those that it imports."""
    if name in path:
        sys.exit(f'an import cycle: {" > ".join([*path, name])}')
    if name not in modules:
        module = Module(name)
        for sibling in module.siblings():
            add_with_imports(sibling, modules, (*path, name))
        modules[name] = module


def generate() -> str:
    modules: dict[str, Module] = {}
    # What an auditor reads comes first.
    for name in 'proofs', 'audit', 'consumer', 'main':
        add_with_imports(name, modules)
    libraries = sorted({each for module in modules.values() for each in module.libraries()})
    names = [name for _, name in libraries] + [name for module in modules.values() for name in module.names()]
    if repeated := sorted({name for name in names if names.count(name) > 1}):
        sys.exit(f'the modules share one namespace, and these names have two meanings: {", ".join(repeated)}')
    imports = [f'import {name}' for source, name in libraries if not source and name != 'sys']
    for library in dict.fromkeys(source for source, _ in libraries if source):
        imports.append(f'from {library} import {", ".join(name for source, name in libraries if source == library)}')
    head = [
        '#!/usr/bin/env python3',
        '# Generated from python/diseq/_verifier by python/tools/make_verifier.py. Do not edit.',
        f'"""{modules["main"].doc}"""',
        # First, because an older Python lacks some of the imports.
        VERSION_CHECK,
        *imports,
    ]
    tail = "if __name__ == '__main__':\n    sys.exit(main())\n"
    return '\n\n\n'.join(['\n'.join(head), *(module.section() for module in modules.values()), tail])


if __name__ == '__main__':
    if sys.argv[1:] not in ([], ['--check']):
        sys.exit(__doc__)
    if not sys.argv[1:]:
        TARGET.write_bytes(generate().encode())
    elif TARGET.read_text('utf-8') != generate():
        sys.exit(
            'diseq_verify.py is out of date: change diseq/_verifier, and run "python3 python/tools/make_verifier.py"'
        )
