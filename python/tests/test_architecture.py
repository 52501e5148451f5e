"""The imports of the package follow the map in README.md."""

import ast
import re
import unittest
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PARTS = re.findall(r'^\| `(\w+)(?:/|\.py)` \|', (ROOT / 'README.md').read_text('utf-8'), re.MULTILINE)
FILES = {'.'.join(file.relative_to(ROOT).with_suffix('').parts): file for file in ROOT.glob('diseq/**/*.py')}


def imported_names(module: str) -> Iterator[str]:
    """Includes imports that are lazy, inside a function, or under `TYPE_CHECKING`."""
    for node in ast.walk(ast.parse(FILES[module].read_text('utf-8'))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source = resolve_name('.' * node.level + (node.module or ''), module.rpartition('.')[0])
            yield source
            yield from (f'{source}.{alias.name}' for alias in node.names)


def imported_modules(module: str) -> set[str]:
    return FILES.keys() & {each for name in imported_names(module) for each in (name, f'{name}.__init__')}


def part_of(module: str) -> str:
    return module.split('.')[1]


class Architecture(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.imports = {module: imported_modules(module) for module in FILES}

    def test_the_map_lists_every_part(self) -> None:
        self.assertCountEqual(PARTS, set(map(part_of, FILES)))

    def test_a_part_imports_only_from_the_rows_above_it(self) -> None:
        edges = [(module, each) for module, imported in self.imports.items() for each in imported]
        self.assertIn(('diseq._sending.writer', 'diseq._transport.node'), edges)
        self.assertEqual([(a, b) for a, b in edges if PARTS.index(part_of(a)) < PARTS.index(part_of(b))], [])

    def test_the_modules_form_no_cycle(self) -> None:
        # This raises CycleError with the modules of a cycle.
        self.assertCountEqual(TopologicalSorter(self.imports).static_order(), FILES)
