"""The blocking client in whole programs: with threads, forks, signals, log handlers and finalizers."""

import json
import re
import signal
import subprocess
import sys
import unittest
from importlib.util import find_spec
from textwrap import dedent

from fake_node import PATIENCE_SECONDS, FakeNode, wait_for
from test_offline import VECTORS

PRELUDE = """
import atexit, gc, logging, multiprocessing, os, signal, sys, threading, time, warnings
import diseq
from diseq import Message
warnings.filterwarnings('ignore', '.*multi-threaded')
signal.signal(signal.SIGINT, signal.default_int_handler)
client, reader = diseq.Client(sys.argv[1]), diseq.Client(sys.argv[1], trust=diseq.Trust(sys.argv[2]))
def send(text):
    client.send(Message(text.encode()))
"""


class Programs(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)

    def start(self, code: str, first: str = '') -> None:
        # With a name, so that the program also needs the resolver.
        arguments = self.node.url.replace('127.0.0.1', 'localhost'), json.dumps(VECTORS['genesis'])
        command = [sys.executable, '-uB', '-Xdev', '-c', first + PRELUDE + dedent(code), *arguments]
        self.program = subprocess.Popen(command, stdin=-1, stdout=-1, stderr=-1, text=True)
        self.addCleanup(self.program.kill)

    def finish(self, text: str = '', noise: str = '') -> str:
        """Expects a clean exit, also without a warning of an unclosed resource. `noise` matches a library's output."""
        out, err = self.program.communicate(text, timeout=PATIENCE_SECONDS)
        # The development mode reports slow callbacks, even in the middle of what a forked child is printing.
        problems = re.sub(noise, '', re.sub(r'Executing <.*\n', '', err)).splitlines()
        self.assertEqual((self.program.returncode, problems), (0, []), err)
        return out

    def test_a_child_that_is_forked_during_a_send_works_and_leaves_its_parent_alone(self) -> None:
        self.node.is_open.clear()
        self.start("""
            thread = threading.Thread(target=send, args=['thread'])
            thread.start()
            input()
            if os.fork() == 0:
                send('child')
                sys.exit()
            assert os.wait()[1] == 0
            thread.join()
            send('parent')
        """)
        wait_for(lambda: self.node.held_count == 1)
        print(file=self.program.stdin, flush=True)
        wait_for(lambda: self.node.held_count == 2)
        self.node.is_open.set()
        self.finish()
        self.assertEqual(self.node.stored, [b'thread', b'child', b'parent'])

    def test_a_signal_handler_sends_during_a_send(self) -> None:
        self.node.is_open.clear()
        self.start("""
            signal.signal(signal.SIGTERM, lambda *_: (print('handling'), send('handler')))
            send('main')
        """)
        wait_for(lambda: self.node.held_count)
        self.program.terminate()
        self.program.stdout.readline()
        self.node.is_open.set()
        self.finish()
        self.assertEqual(self.node.stored, [b'main', b'handler'])

    def test_close_in_a_signal_handler_ends_a_consumer(self) -> None:
        self.start("""
            signal.signal(signal.SIGTERM, lambda *_: reader.close())
            print([each.lag for each in reader.consume('log')])
        """)
        wait_for(lambda: self.node.held_count)
        self.program.terminate()
        self.assertEqual(self.finish(), '[0]\n')

    def test_a_consumer_outlives_the_with_block_of_its_own_thread(self) -> None:
        self.start("""
            with reader:
                started, other, new = (reader.consume('log') for _ in range(3))
                next(started)
                thread = threading.Thread(target=lambda: print([each.lag for each in other]))
                thread.start()
                input()
            thread.join()
            print(next(new).lag)
            signal.signal(signal.SIGTERM, lambda *_: (print('closing'), reader.close()))
            print(list(started))
        """)
        wait_for(lambda: self.node.held_count == 1)
        print(file=self.program.stdin, flush=True)
        wait_for(lambda: self.node.held_count == 2)
        self.program.terminate()
        self.assertEqual(self.finish(), '[0]\n0\nclosing\n[]\n')

    def test_ctrl_c_says_what_an_import_has_sent_and_what_not(self) -> None:
        self.start("""
            try:
                client.send_many(Message(line.strip()) for line in sys.stdin.buffer)
            except KeyboardInterrupt as error:
                print(len(error.sent), [each.data for each in error.unsent], error.may_become_final)
        """)
        print('a', file=self.program.stdin, flush=True)
        wait_for(lambda: self.node.final)
        self.node.is_open.clear()
        print('b', file=self.program.stdin, flush=True)
        wait_for(lambda: self.node.held_count)
        self.program.send_signal(signal.SIGINT)
        self.assertEqual(self.program.stdout.readline(), "1 [b'b'] True\n")
        self.finish()

    def test_a_signal_handler_that_raises_loses_no_message_that_an_import_has_taken(self) -> None:
        self.start("""
            import itertools, operator
            def interrupt(frame, event, _):
                # A handler can run at the start of a function, and after a call.
                if event != 'c_call' and operator.length_hint(source) == 1 and next(steps) == step:
                    raise KeyboardInterrupt
            for step in itertools.count():
                messages = [Message(f'{text}{step}') for text in 'abc']
                source, steps = iter(messages), itertools.count()
                sys.setprofile(interrupt)
                try:
                    client.send_many(source)
                    break
                except KeyboardInterrupt as error:
                    assert [each.id for each in [*error.sent, *error.unsent, *source]] == [each.id for each in messages]
            print(step > 10)
        """)
        self.assertEqual(self.finish(), 'True\n')

    def test_an_interrupted_send_is_not_called_withdrawn_while_the_busy_loop_may_post_it(self) -> None:
        self.start("""
            import threading
            from diseq._runtime.background import background, interrupted_by
            def interrupt():
                raise KeyboardInterrupt
            has_returned = threading.Event()
            background().loop.call_soon_threadsafe(has_returned.wait)
            try:
                with interrupted_by(interrupt):
                    client.send(Message('a'))
            except KeyboardInterrupt as error:
                print(error.may_become_final)
            has_returned.set()
        """)
        self.assertEqual(self.finish(), 'True\n')

    def test_an_import_that_is_interrupted_during_an_acknowledgement_counts_each_message_once(self) -> None:
        self.start("""
            import threading
            from diseq import Sent
            from diseq._sending import submission
            from diseq._runtime.background import interrupted_by
            made, has_returned = [], threading.Event()
            def stalling(*fields):
                made.append(fields)
                if len(made) == 4:
                    has_returned.wait()
                return Sent(*fields)
            def interrupt():
                if len(made) == 4:
                    raise KeyboardInterrupt
            submission.Sent = stalling
            try:
                with interrupted_by(interrupt):
                    client.send_many(Message(str(each)) for each in range(5))
            except KeyboardInterrupt as error:
                print(len(error.sent) + len(error.unsent))
            has_returned.set()
        """)
        self.assertEqual(self.finish(), '5\n')

    def test_a_source_a_log_handler_and_a_finalizer_use_the_client(self) -> None:
        self.start("""
            nonces = iter(range(1_000))
            class Shipper(logging.Handler):
                def emit(self, record):
                    client.send(Message('log', timestamp=next(nonces)))
            logging.getLogger('diseq').addHandler(Shipper())
            logging.getLogger('diseq').setLevel(logging.INFO)
            client = diseq.Client([sys.argv[1].replace('http', 'https'), sys.argv[1]])

            def source():
                send('source')
                yield Message(b'item')
            client.send_many(source())

            def on_collection(*_):
                if threading.current_thread().name == 'diseq':
                    gc.callbacks.clear()
                    send('finalizer')
            gc.callbacks.append(on_collection)
            gc.set_threshold(1)
            send('last')
        """)
        self.finish()
        self.assertEqual(set(self.node.stored), {b'log', b'source', b'item', b'finalizer', b'last'})

    def test_a_client_is_first_used_after_the_main_thread_has_ended(self) -> None:
        for code in [
            "atexit.register(send, 'late')",
            "threading.Thread(target=lambda: (threading.main_thread().join(), send('late'))).start()",
        ]:
            with self.subTest(code):
                self.node = FakeNode(self)
                self.start(code)
                self.finish()
                self.assertEqual(self.node.stored, [b'late'])

    def test_a_finalizer_sends_after_all_threads_have_stopped(self) -> None:
        self.start("""
            class Service:
                def __del__(self, client=client, last=Message(b'last')):
                    client.send(last)
                    client.close()
            send('first')
            service = Service()
        """)
        self.finish()
        self.assertEqual(self.node.stored, [b'first', b'last'])

    def test_the_client_works_in_a_python_without_sqlite(self) -> None:
        self.start("send('a')", "import sys; sys.modules['_sqlite3'] = None")
        self.finish()
        self.assertEqual(self.node.stored, [b'a'])

    def check_green_threads(self, patch: str, noise: str = '') -> None:
        """Two greenlets send and two consume, while the main one uses asyncio."""
        self.node.is_open.clear()
        code = """
            import asyncio, diseq_verify
            def follow():
                items = diseq_verify.consume(diseq_verify.read_genesis(sys.argv[2]), [sys.argv[1]], 'log')
                print(next(items)['lag'])
            works = [lambda: send('a'), lambda: send('b'), follow, follow]
            threads = [threading.Thread(target=each) for each in works]
            for each in threads:
                each.start()
            while any(each.is_alive() for each in threads[2:]):
                asyncio.run(asyncio.sleep(0.001))
                time.sleep(0)
            print('waiting')
            for each in threads:
                each.join()
            asyncio.run(asyncio.sleep(0))
            assert sys.get_asyncgen_hooks() == (None, None)
            if os.fork() == 0:
                signal.alarm(20)
                send('child')
                os._exit(0)
            assert os.waitpid(-1, 0)[1] == 0
            send('parent')
        """
        self.start(code, f"import warnings; warnings.simplefilter('ignore'); {patch}")
        self.assertEqual([self.program.stdout.readline() for _ in range(3)], ['0\n', '0\n', 'waiting\n'])
        self.node.is_open.set()
        self.finish(noise=noise)
        self.assertCountEqual(self.node.stored, [b'a', b'b', b'child', b'parent'])

    @unittest.skipUnless(find_spec('gevent'), 'gevent is not installed')
    def test_under_gevent_the_program_sees_no_event_loop(self) -> None:
        self.check_green_threads('from gevent import monkey; monkey.patch_all()')

    @unittest.skipUnless(find_spec('gevent'), 'gevent is not installed')
    def test_gevent_may_patch_after_the_import(self) -> None:
        self.check_green_threads('import diseq, diseq_verify; from gevent import monkey; monkey.patch_all()')

    @unittest.skipUnless(find_spec('gevent'), 'gevent is not installed')
    def test_gevent_may_patch_after_the_first_call(self) -> None:
        first_call = 'import diseq; from diseq._runtime.background import background; diseq.Client("http://a").close()'
        patch = 'old = background(); from gevent import monkey; monkey.patch_all(); assert background() is not old'
        # gevent prints this at a fork if any thread is older than its patch.
        noise = r'Exception ignored in atfork .*gevent.*\nTraceback.*\n(  .*\n)+TypeError: .*_set_done.*\n'
        self.check_green_threads(f'{first_call}; {patch}', noise)

    @unittest.skipUnless(find_spec('eventlet'), 'eventlet is not installed')
    def test_under_eventlet_the_program_sees_no_event_loop(self) -> None:
        # eventlet prints this as it patches, before the package is imported.
        self.check_green_threads('import eventlet; eventlet.monkey_patch()', r'\A1 RLock\(s\) were not greened.*\n')

    def test_threads_do_not_wait_out_each_others_timeouts(self) -> None:
        self.node.is_open.clear()
        self.start("""
            from concurrent.futures import ThreadPoolExecutor
            client = diseq.Client(sys.argv[1], timeout=1, busy_timeout=0)
            with ThreadPoolExecutor(40) as pool:
                calls = [pool.submit(send, str(number)) for number in range(40)]
            print({type(each.exception()).__name__ for each in calls})
        """)
        self.assertEqual(self.finish(), "{'UnavailableError'}\n")
