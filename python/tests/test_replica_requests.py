"""Request keys in the log, and versions of the rules, on a model log."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from typing import Any
from unittest import mock

from fake_node import wait_for
from model_log import SENDER, TABLES, VECTORS, Log, ReplicaCase, at, keyed, submit, versioned

import diseq
from diseq import Message

DOWN = diseq.UnavailableError('down', code='unreachable')


class Keys(ReplicaCase):
    def test_hold_in_an_empty_file_and_across_an_owners_signing_keys(self) -> None:
        log, options = Log('a'), {'owner': lambda *_: 'acme'}
        old = self.start(log, **options)
        self.assertEqual(submit(old, 'one', 'k'), 2)
        log.error = DOWN
        self.assertTrue(self.assert_fails('unreachable', submit, old, 'two', 'l').may_become_final)
        log.error, delayed = None, log.sent[-1]
        rotated = self.start(log, self.open(':memory:'), sender=diseq.Sender(), **options)
        self.assertEqual([submit(rotated, 'one', 'k'), submit(rotated, 'two', 'l')], [2, 3])
        log.add(delayed)
        self.assertEqual([submit(old, 'three', 'm'), submit(old, 'two', 'l')], [4, 3])
        self.assertEqual(self.column(), 'a one two three')
        outcomes = old.outcomes(after=2)
        self.assertEqual([next(outcomes).outcome for _ in range(2)], [3, 4])
        submit(old, 'four', 'n')
        self.assertEqual(next(outcomes).outcome, 5)
        self.assertFalse(self.assert_fails('key-conflict', submit, rotated, 'other', 'k').may_become_final)

    def test_of_a_request_that_admits_its_own_sender_hold_across_signing_keys(self) -> None:
        log, options = Log(), {'owner': lambda db, _: 'acme' if db.execute('SELECT 1 FROM lines').fetchall() else None}
        for sender in SENDER, diseq.Sender():
            self.assertEqual(submit(self.start(log, sender=sender, **options), 'open', 'k'), 1)

    def test_of_a_signing_key_are_not_those_of_a_member_with_its_name(self) -> None:
        log, options = Log(), {'owner': lambda _, sender: None if sender == SENDER.public_key else SENDER.public_key}
        submit(self.start(log, sender=diseq.Sender(), **options), 'pay', 'k')
        self.assertEqual(submit(self.start(log, **options), 'pay', 'k'), 2)

    def test_count_only_as_a_whole_header_in_signed_content_from_version_1(self) -> None:
        log, whole = Log(), keyed('k', '[1]')
        signed = [
            log.sign(each, SENDER)
            for each in [replace(whole, data=whole.data[:47]), whole, replace(whole, timestamp=2)]
        ]
        log.add(whole, *signed)
        for strict, expected in (None, [51, 47, [1]]), (True, [51, 47, 51, 51]):
            db = self.open(':memory:')
            replica = self.start(
                log, db, apply=lambda _, entry: entry.json or len(entry.content), strict=strict, last=1
            )
            self.assertEqual([each.outcome for each in replica.outcomes(after=0)], expected)

    def test_are_never_new_after_pruning(self) -> None:
        log = Log()
        replica = self.start(log)
        self.assertEqual([submit(replica, 'a', 'k'), submit(replica, 'b', 'l')], [1, 2])
        replica.prune(at(9))
        self.assertTrue(self.assert_fails('pruned', submit, replica, 'a', 'k').may_become_final)
        log.add(log.sign(keyed('k', 'a'), SENDER))
        self.assertEqual(submit(replica, 'c', 'm'), 3)

    def test_are_signed_again_when_the_replica_passes_their_last_block_unless_they_have_an_expiry(self) -> None:
        log = Log()
        replica, log.error = self.start(log), diseq.OutcomeUnknownError('expired', code='expired')
        with ThreadPoolExecutor() as pool:
            lost = pool.submit(submit, replica, 'lost', 'lost')
            limited = pool.submit(replica.submit, Message('limited', 'app', expires_at=3), key='limited', timeout=20)
            wait_for(lambda: len(log.sent) == 2)
            with log.changes:
                log.error = None
                for _ in range(3):
                    log.add()
            self.assertEqual(lost.result(), 1)
            self.assertTrue(self.assert_fails('expired', limited.result).may_become_final)
        self.assertEqual(submit(replica, 'limited', 'limited'), 2)

    def test_need_the_argument_owner(self) -> None:
        for options in {}, {'strict': True, 'version': 1}:
            self.assertRaisesRegex(TypeError, 'argument owner', self.start, Log(), owner=None, **options)
        self.start(Log(), owner=None, strict=True).caught_up()

    def test_may_still_be_applied_after_a_refusal_of_their_size(self) -> None:
        log = Log()
        log.error = diseq.Error('too large', code='too-large', status=413)
        self.assertTrue(self.assert_fails('too-large', submit, self.start(log), 'a', 'k').may_become_final)


class Versions(ReplicaCase):
    def test_a_replica_stops_before_one_that_it_does_not_know_and_an_upgraded_one_resumes(self) -> None:
        log = Log('a', 'b 2 c')
        with self.assertLogs('diseq'):
            error = self.assert_fails('outdated', self.start(log, apply=versioned).join)
        self.assertEqual((error.entry.number, self.column()), (3, 'a b'))
        upgraded = self.start(log, apply=versioned, version=2)
        upgraded.caught_up()
        self.assertEqual(self.column(), 'a b 2 c')
        self.assert_fails('outdated', self.start, log)
        with self.assertLogs('diseq'):
            log.add(Message('1', 'app'))
            self.assertIn('must not fall below 2', str(self.assert_fails('apply-failed', upgraded.join)))

    def test_each_message_that_raises_one_is_checked_although_its_statement_is_cached(self) -> None:
        for case, blocks in enumerate([['1 a 2 b'], ['1 a', '2 b']]):
            log, db = Log(blocks[0]), self.open(f'{self.file}{case}')
            with self.assertLogs('diseq'):
                replica = self.start(log, db, apply=versioned)
                for block in blocks[1:]:
                    replica.caught_up()
                    log.add(*Log(block).blocks[0])
                self.assertEqual(self.assert_fails('outdated', replica.join).entry.number, 3)

    def test_the_version_and_the_counters_are_part_of_the_digest_of_the_tables(self) -> None:
        def init(db: Any) -> None:
            db.execute('CREATE TABLE lines (id INTEGER PRIMARY KEY AUTOINCREMENT)')
            db.execute('INSERT INTO lines DEFAULT VALUES')
            db.execute('DELETE FROM lines')

        both = [self.start(Log(), self.open(':memory:'), init=init, strict=strict) for strict in [None, True]]
        self.assertEqual([each.digest()['tables'] for each in both], TABLES['counters']['digests'])
        db = self.open(':memory:')
        raised = self.start(Log(), db, init=init, version=2)
        with raised.lock:
            db.execute('UPDATE diseq_rules SET version = 2')
            db.commit()
        self.assertNotIn(raised.digest()['tables'], TABLES['counters']['digests'])

    def test_version_0_does_not_stand_in_for_strict_which_an_earlier_database_needs(self) -> None:
        self.assertRaisesRegex(ValueError, 'version: .* strict=True', self.start, Log(), version=0)
        self.start(Log(), version=0, strict=True)

    def test_submit_refuses_new_keys_at_version_0(self) -> None:
        log = Log('a')
        replica = self.start(log, apply=versioned, strict=True, version=1)
        self.assertIn('upgrade every member', str(self.assert_fails('outdated', submit, replica, 'b', 'k')))
        log.add(Message('1', 'app'))
        wait_for(lambda: replica.status.number == 2)
        self.assertEqual(submit(replica, 'b', 'k'), 3)
        self.assertRaisesRegex(diseq.ReplicaError, 'strict=True', self.start, log)
        self.assertRaisesRegex(TypeError, 'restart all with strict=True', self.start, log, strict=False)


class EarlierRequests(ReplicaCase):
    def holding(self, log: Log, request: Message, number: int | None = None, **options: Any) -> diseq.Replica:
        """A replica with a request of SENDER, whose key is `k`."""
        db = self.open(':memory:', isolation_level=None)
        replica = self.start(log, db, **options)
        row = SENDER.public_key, request.id, request.data, request.timestamp, request.expires_at, number
        with replica.lock:
            db.execute("INSERT INTO diseq_requests VALUES (?, 'k', ?, 'app', ?, ?, ?, ?)", row)
        return replica

    def test_a_database_of_release_0_10_keeps_its_request_keys(self) -> None:
        shutil.copy(VECTORS.parent / 'data' / 'replica-of-0.10.0.sqlite', self.file)
        sender = mock.Mock(
            public_key=self.column("SELECT DISTINCT holder FROM diseq_keys WHERE typeof(holder) = 'text'")
        )
        replica = self.start(Log('a b', '', 'c d e', '', 'f', '', '', 'g h'), namespaces=['log'], sender=sender)
        self.assertEqual([replica.submit(Message(f'order {key}', 'log'), key=key) for key in 'ab'], [7, 8])
        with self.assertRaisesRegex(diseq.ReplicaError, 'belongs to a different request'):
            replica.submit(Message('other', 'log'), key='a')

    def test_the_databases_of_releases_keep_their_digest_and_their_keys_but_need_strict(self) -> None:
        for release in '0.6.0', '0.9.0':
            self.file += release
            shutil.copy(VECTORS.parent / 'data' / f'replica-of-{release}.sqlite', self.file)
            sender = mock.Mock(public_key=self.column('SELECT DISTINCT sender FROM diseq_requests'))
            log, options = Log('a b', '', 'c d e', '', 'f'), {'namespaces': ['log'], 'sender': sender}
            self.assertRaisesRegex(diseq.ReplicaError, 'stop every member at one block', self.start, log, **options)
            replica = self.start(log, strict=True, **options)
            replica.caught_up()
            digest = '4999958005a85313ab1ece85c12874343ae9bf4ebe720c5a41bf491f3c6eff63'
            self.assertEqual((replica.status.number, replica.digest(5)['digest']), (6, digest))
            self.assertEqual(replica.submit(Message(b'two', 'log'), key='applied'), 5)
            for text, key, code in (
                ('lost', 'expired', 'pruned'),
                ('x', 'applied', 'key-conflict'),
                ('x', 'y', 'outdated'),
            ):
                self.assert_fails(code, partial(replica.submit, Message(text, 'log'), key=key))
            self.assertEqual(log.sent, [])

    def test_find_their_outcome_by_id_and_are_never_sent_once_it_is_pruned(self) -> None:
        for number, life_blocks in (None, 3), (1, 3), (2, 100), (9, 3), (None, 10**6):
            log = Log('a')
            log.life_blocks = life_blocks
            log.add(request := log.sign(Message('pay', 'app', 1), SENDER))
            for text in 'bcd':
                log.add(Message(text, 'app'))
            replica = self.holding(log, request, number)
            self.assertEqual(submit(replica, 'pay', 'k'), 2)
            replica.prune(at(9))
            self.assert_fails('pruned', submit, replica, 'pay', 'k')
            self.assertEqual(log.sent, [])

    def test_are_sent_as_they_were_signed_unless_they_have_expired(self) -> None:
        request, log = Log().sign(Message('pay', 'app', 1), SENDER), Log('a', 'b')
        self.assertEqual((submit(self.holding(log, request), 'pay', 'k'), log.sent), (3, [request]))
        expired = self.assert_fails('expired', submit, self.holding(Log('a', 'b', 'c'), request), 'pay', 'k')
        self.assertFalse(expired.may_become_final)

    def test_hold_after_a_rotation_and_are_not_another_members(self) -> None:
        def after_rotation(former_owner: str | None) -> object:
            log = Log()
            log.add(request := log.sign(Message('pay', 'app', 1), SENDER))
            names = {SENDER.public_key: former_owner}
            replica = self.holding(log, request, 1, sender=diseq.Sender(), owner=lambda _, key: names.get(key, 'acme'))
            return submit(replica, 'pay', 'k')

        self.assertEqual([after_rotation('acme'), after_rotation('bolt')], [1, 2])
        self.assert_fails('pruned', after_rotation, None)
