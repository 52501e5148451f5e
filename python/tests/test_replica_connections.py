"""A replica's own connection, and what its rules may do there, on a model log."""

import asyncio
import sqlite3
import threading
import unittest
from contextlib import closing, suppress
from functools import partial
from importlib.util import find_spec
from operator import methodcaller
from pathlib import Path
from typing import Any
from unittest import mock

from fake_node import PATIENCE_SECONDS, wait_for
from model_log import SENDER, TABLES, Log, ReplicaCase, append, init, owner, submit

import diseq
from diseq import Entry


class Connections(ReplicaCase):
    def test_nothing_on_the_programs_connection_affects_a_running_apply(self) -> None:
        db, entered, resumed = self.open(), threading.Event(), threading.Event()

        def apply(own: sqlite3.Connection, entry: Entry) -> object:
            append(own, entry)
            entered.set()
            resumed.wait(PATIENCE_SECONDS)
            return append(own, entry)

        replica = self.start(Log('a'), db, apply=apply)
        entered.wait()
        self.assertEqual(db.execute('SELECT count(*) FROM lines').fetchall(), [(0,)])
        db.rollback()
        db.close()
        resumed.set()
        replica.caught_up()
        self.assertEqual((self.column(), Path(f'{self.file}-wal').stat().st_size), ('a a', 0))
        replica.close()
        self.assertEqual(replica.status.number, 1)

    def test_the_programs_connection_is_read_only_until_its_last_replica_has_closed(self) -> None:
        db = self.open()
        replicas = [self.start(Log('a'), db) for _ in range(2)]
        replicas[0].caught_up()
        for replica in replicas:
            with self.assertRaisesRegex(sqlite3.OperationalError, 'readonly database'):
                db.execute('DELETE FROM lines')
            replica.close()
        self.assertEqual(db.execute('DELETE FROM lines').rowcount, 1)

    def test_the_program_reads_new_rows_after_its_write_was_refused(self) -> None:
        with closing(sqlite3.connect(self.file)) as db:
            replica = self.start(Log('a'), db)
            replica.caught_up()
            with self.assertRaisesRegex(sqlite3.OperationalError, 'readonly database'):
                db.execute('DELETE FROM lines')
            self.assertEqual(db.execute('SELECT count(*) FROM lines').fetchall(), [(1,)])
            submit(replica, 'key', 'b')
            self.assertEqual(db.execute('SELECT count(*) FROM lines').fetchall(), [(2,)])
            replica.close()
            self.assertEqual(db.isolation_level, '')

    def test_join_restores_a_connection_that_is_bound_to_the_programs_thread(self) -> None:
        with closing(sqlite3.connect(self.file)) as db:
            self.start(Log('a'), db, last=1).join()
            self.assertEqual(db.execute('PRAGMA query_only').fetchall(), [(0,)])

    def test_an_unknown_column_in_double_quotes_is_an_error(self) -> None:
        def apply(own: sqlite3.Connection, _: Entry) -> object:
            return own.execute('SELECT "txet" FROM lines').fetchall()

        with self.assertLogs('diseq'), self.assertRaisesRegex(diseq.ReplicaError, 'no such column'):
            self.start(Log('a'), self.open(), apply=apply).caught_up()

    def test_the_wal_is_emptied_once_a_reader_has_finished_although_no_block_comes(self) -> None:
        async def main() -> None:
            log, db, wal = Log('a b'), self.open(), Path(f'{self.file}-wal')
            options = {'namespaces': ['app'], 'init': init, 'apply': append, 'owner': owner, 'sender': SENDER}
            async with diseq.replicate(log.for_asyncio(), db, **options) as replica:
                await replica.caught_up()
                with closing(db.execute('SELECT text FROM lines')):
                    await submit(replica, 'c', 'k')
                    self.assertGreater(wal.stat().st_size, 0)
                await asyncio.to_thread(wait_for, lambda: wal.stat().st_size == 0)

        asyncio.run(main())

    def test_rules_that_use_the_programs_connection_are_refused_unless_open_returns_it(self) -> None:
        for sql in 'SELECT count(*) FROM lines', "INSERT INTO lines VALUES ('outer')":
            db = self.open(self.file + sql[0], timeout=0.001, isolation_level=None)

            def apply(*_: object, db: sqlite3.Connection = db, sql: str = sql) -> object:
                return db.execute(sql).fetchall()

            with self.assertLogs('diseq'):
                error = self.assert_fails('bad-database', self.start(Log('a'), db, apply=apply).caught_up)
            self.assertIn('use their argument db', str(error))
            self.start(Log('a'), db, apply=apply, open=lambda db=db: db).caught_up()

    def test_an_outer_query_is_refused_even_without_rows_on_an_earlier_cursor_and_in_a_backlog(self) -> None:
        for count in 1, 200:
            db = self.open(f'{self.file}{count}')
            for execute in (
                db.execute,
                db.cursor().execute,
                partial(db.execute),
                partial(sqlite3.Connection.execute, db),
                lambda sql, db=db: methodcaller('execute', sql)(db),
                lambda sql, db=db: next(map(db.execute, [sql])),
            ):

                def apply(own: sqlite3.Connection, entry: Entry, execute: Any = execute, count: int = count) -> object:
                    return append(own, entry) == count and [*execute('SELECT 1 FROM lines')]

                with self.assertLogs('diseq'), self.start(Log('a ' * count), db, apply=apply) as replica:
                    self.assertIn('use their argument db', str(self.assert_fails('bad-database', replica.caught_up)))
                self.assertEqual(replica.status.number, 0)

    def test_another_threads_query_during_a_backlog_is_not_taken_for_the_rules(self) -> None:
        def apply(own: sqlite3.Connection, entry: Entry) -> object:
            if entry.number == 150:
                reader = threading.Thread(target=lambda: db.execute('SELECT 1 FROM lines').fetchall())
                reader.start()
                reader.join()
            return append(own, entry)

        db = self.open()
        self.start(Log('a ' * 200), db, apply=apply).caught_up()
        self.assertEqual(self.column(), ' '.join('a' * 200))

    def test_the_own_connection_has_the_factories_and_converters_of_the_programs(self) -> None:
        def apply(db: sqlite3.Connection, _: Entry) -> object:
            row = db.execute("""SELECT 'a' AS text, 1 AS "size [doubled]" """).fetchone()
            return [row['text'].hex(), row['size']]

        sqlite3.register_converter('doubled', lambda text: 2 * int(text))
        db = self.open(detect_types=sqlite3.PARSE_COLNAMES, check_same_thread=True)
        db.row_factory, db.text_factory = sqlite3.Row, bytes
        replica = self.start(Log(), db, apply=apply)
        self.assertEqual([submit(replica, 'a', 'k') for _ in range(2)], [['61', 2]] * 2)

    def test_the_programs_connection_may_refuse_writes(self) -> None:
        db = self.open()
        db.execute('PRAGMA query_only = ON')
        self.assertEqual(submit(self.start(Log(), db), 'a', 'k'), 1)
        self.assertEqual(db.execute('PRAGMA query_only').fetchall(), [(1,)])

    def test_a_connection_with_its_own_functions_needs_the_argument_open(self) -> None:
        def connect(**options: Any) -> sqlite3.Connection:
            db = sqlite3.connect(self.file, **{'check_same_thread': False, **options})
            db.create_function('answer', 0, lambda: 42)
            return db

        options = {'apply': lambda db, _: db.execute('SELECT answer()').fetchone()[0]}
        with closing(connect()) as db:
            self.assertRaisesRegex(diseq.ReplicaError, 'function answer, .* argument open', self.start, Log(), db)
            self.assertRaisesRegex(
                TypeError, 'the file of db', self.start, Log(), db, open=lambda: self.open(':memory:')
            )
            self.assertEqual(submit(self.start(Log(), db, open=connect, **options), 'a', 'k'), 42)

    @unittest.skipUnless(find_spec('sqlalchemy'), 'test/compat/replicas.test.ts installs SQLAlchemy')
    def test_a_plain_session_of_sqlalchemy_does_no_harm_and_one_with_a_savepoint_works(self) -> None:
        from sqlalchemy import create_engine, text
        from sqlalchemy.orm import Session

        def apply(_: object, entry: Entry) -> None:
            with Session(bind, join_transaction_mode='create_savepoint') as session:
                session.execute(text('INSERT INTO lines VALUES (:text)'), {'text': entry.text})
                if entry.text != 'undone':
                    session.commit()

        log, own = Log('a undone b'), self.open()
        bind = create_engine('sqlite://', creator=lambda: own)
        with self.assertLogs('diseq'), self.start(log, apply=apply, open=lambda: own) as replica:
            self.assertIn('SQLAlchemy', str(self.assert_fails('apply-failed', replica.caught_up)))
        own = self.open()
        bind = create_engine('sqlite://', creator=lambda: own).connect()
        bind.begin()
        with self.start(log, apply=apply, open=lambda: own) as replica:
            submit(replica, 'c', 'k')
        bind.invalidate()
        self.assertEqual(self.column(), 'a b c')


class Statements(ReplicaCase):
    def run_script(self, db: sqlite3.Connection, script: str) -> None:
        statement = ''
        for part in script.split(';'):
            if sqlite3.complete_statement(statement := f'{statement}{part};'):
                db.execute(statement).fetchall()
                statement = ''

    def test_of_the_vectors_stop_a_replica_just_before_their_message(self) -> None:
        for each in TABLES['statements']:

            def apply(db: sqlite3.Connection, entry: Entry, each: Any = each) -> None:
                self.run_script(db, ['', each['script'], each.get('undo', '')][entry.number - 1])

            with self.subTest(each['script']), mock.patch('logging.Logger.error'):
                replica = self.start(Log('a b c'), self.open(':memory:'), apply=apply, last=1)
                if each['problem'] is None:
                    replica.join()
                    continue
                self.assertRegex(str(self.assert_fails('apply-failed', replica.join)), f'message 2 .*{each["problem"]}')
                self.assertEqual(replica.status.number, 1)

    def test_that_end_the_transaction_leave_the_database_intact_even_if_their_error_is_caught(self) -> None:
        for sql in 'COMMIT', 'ROLLBACK':

            def apply(db: sqlite3.Connection, entry: Entry, sql: str = sql) -> object:
                with suppress(sqlite3.Error):
                    db.execute(sql if entry.text == 'b' else '')
                return append(db, entry)

            log, db = Log('a b c'), self.open(':memory:')
            with self.assertLogs('diseq'), self.start(log, db, apply=apply) as replica:
                self.assertRegex(str(self.assert_fails('apply-failed', replica.caught_up)), 'message 2 .* not commit')
            self.assertEqual(submit(self.start(log, db), 'd', 'k'), 4)

    def test_that_roll_back_on_a_conflict_make_the_database_unusable_if_apply_goes_on(self) -> None:
        def apply(db: sqlite3.Connection, entry: Entry) -> object:
            with suppress(sqlite3.IntegrityError):
                db.execute("INSERT OR ROLLBACK INTO lines (rowid, text) VALUES (1, 'x'), (1, 'y')")
            return append(db, entry)

        with self.assertLogs('diseq'):
            self.assert_fails('apply-failed', self.start(Log('a'), apply=apply).join)
        self.assertRaisesRegex(diseq.ReplicaError, 'rebuild it', self.start, Log('a'))

    def test_with_time_functions_give_the_values_and_types_of_the_built_in_ones(self) -> None:
        def apply(db: sqlite3.Connection, *_: object) -> list[str]:
            return [db.execute(f'SELECT quote({call})').fetchone()[0] for call in TABLES['times']]

        self.assertEqual(submit(self.start(Log(), apply=apply), 'a', 'k'), apply(self.open()))

    def test_with_lower_fail_in_a_build_that_changes_the_case_of_non_ascii_letters(self) -> None:
        db = self.open(':memory:')
        db.create_function('lower', 1, str.lower)
        with self.assertLogs('diseq'):
            replica = self.start(Log('a'), db, apply=lambda db, _: db.execute("SELECT lower('A')").fetchall())
            self.assertRaisesRegex(diseq.ReplicaError, 'without ICU', replica.join)

    def test_see_the_same_last_rowid_wherever_pages_end(self) -> None:
        def apply(db: sqlite3.Connection, _: Entry) -> object:
            return db.execute('SELECT last_insert_rowid(), changes()').fetchone()

        for lasts in [1, 2, 3], [3]:
            for last in lasts:
                replica = self.start(Log('a', 'b', 'c'), self.open(f'{self.file}{lasts}'), apply=apply, last=last)
                outcomes = [each.outcome for each in replica.outcomes(after=0)]
            self.assertEqual(outcomes, [[0, 1], [1, 1], [2, 1]])

    def test_see_the_same_rowids_after_a_vacuum(self) -> None:
        tables = ['earlier', 'renamed', 'lines', '"a ""b"']
        steps = [
            ['ALTER TABLE lines RENAME TO renamed', 'CREATE TABLE lines (text)', 'CREATE TABLE "a ""b" (text)'],
            ['CREATE TABLE copy (text)', *(f'INSERT INTO {name} VALUES (1), (2)' for name in tables)],
            [*(f'DELETE FROM {name} WHERE rowid = 1' for name in tables), 'INSERT INTO copy SELECT * FROM lines'],
        ]

        def apply(db: sqlite3.Connection, entry: Entry) -> None:
            for statement in steps[entry.number - 1]:
                db.execute(statement)

        db = self.open()
        db.execute('CREATE TABLE earlier (text)')
        self.start(Log('a b c'), db, apply=apply, last=1).join()
        db.execute('VACUUM')
        rowids = [db.execute(f'SELECT rowid FROM {name}').fetchone()[0] for name in [*tables, 'copy']]
        self.assertEqual(rowids, [2, 2, 2, 2, 1])
