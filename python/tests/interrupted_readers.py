"""Consumers that are interrupted and then read on. test/full/cpu/python-consumer.test.ts serves their chain."""

import asyncio
import inspect
import itertools
import os
import signal
import sys
import unittest
from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import aclosing, closing, suppress
from pathlib import Path
from types import FrameType
from typing import Any
from unittest import mock

from fake_node import PATIENCE_SECONDS

import diseq
import diseq_verify

GENESIS, SERVER = os.environ['GENESIS'], os.environ['SERVER']
GOOD, FROZEN, PRUNED = (f'{SERVER}{name}' for name in ['good', 'frozen', 'pruned'])
TRUST = diseq.Trust(GENESIS)
ALL = list(diseq.Client(GOOD, trust=TRUST).consume('log', last=7))


class InterruptError(Exception):
    pass


def interrupt(*_: object) -> None:
    raise InterruptError


def interrupted_everywhere(take: Callable[[], Any], stride: int) -> list[Any]:
    """Takes all items, while an exception strikes later in each attempt. It strikes where a signal handler can: at the
    start of a function, and after a call."""
    items, budget = [], 0

    def count_down(frame: FrameType, event: str, _: object) -> None:
        nonlocal budget
        caller = frame.f_back if event == 'return' else frame
        if event != 'c_call' and caller.f_globals['__name__'].startswith('diseq'):
            budget -= 1
            # A generator's `finally` blocks would not run if this were raised as it yields.
            if budget < 0 and not (event == 'return' and frame.f_code.co_flags & inspect.CO_GENERATOR):
                raise InterruptError

    while not items or items[-1] is not None:
        for budget in itertools.count(0, stride):  # noqa: B007
            try:
                sys.setprofile(count_down)
                items.append(take())
                break
            except InterruptError:
                pass
            finally:
                sys.setprofile(None)
    return items[:-1]


class Blocking(unittest.TestCase):
    def consume(self, *nodes: str, **options: Any) -> Generator[diseq.Item]:
        return diseq.Client(nodes, trust=TRUST).consume('log', **options)

    def test_an_exception_at_any_point_loses_and_repeats_no_item(self) -> None:
        self.assertEqual([each.number for each in ALL if isinstance(each, diseq.Entry)], [1, 2, 3, 4, 5, 6])
        for stride in 1, 7, 23:
            items = self.consume(GOOD, last=7)
            self.assertEqual(interrupted_everywhere(lambda items=items: next(items, None), stride), ALL)

    def test_nor_does_it_in_the_single_file(self) -> None:
        trust = diseq_verify.read_genesis(Path(GENESIS).read_text())
        whole, items = (diseq_verify.consume(trust, [GOOD], 'log', last=7) for _ in range(2))
        self.assertEqual(interrupted_everywhere(lambda: next(items, None), 7), list(whole))

    def test_a_signal_handler_raises_while_the_first_node_is_frozen(self) -> None:
        items, taken, interruptions = self.consume(FROZEN, GOOD, last=7), [], 0
        signal.signal(signal.SIGALRM, interrupt)
        while not taken:
            try:
                signal.setitimer(signal.ITIMER_REAL, 0.05)
                # Unlike an assignment, this leaves the handler no moment between the result and its use.
                taken.extend(itertools.islice(items, 1))
                signal.setitimer(signal.ITIMER_REAL, 0)
            except InterruptError:
                interruptions += 1
                self.assertLess(interruptions, PATIENCE_SECONDS / 0.05)
        self.assertGreater(interruptions, 0)
        self.assertEqual([*taken, *items], ALL)

    def test_an_error_is_raised_again(self) -> None:
        trust = diseq_verify.read_genesis(Path(GENESIS).read_text())
        for items in self.consume(PRUNED), diseq_verify.consume(trust, [PRUNED], 'log'):
            for _ in range(2):
                self.assertRaisesRegex((diseq.RefusedError, diseq_verify.Refused), 'pruned', next, items)

    def test_it_has_the_methods_of_a_generator(self) -> None:
        with closing(self.consume(GOOD)) as items:
            self.assertIsInstance(items, Generator)
            self.assertEqual([items.send(None), items.send('ignored'), next(iter(items))], ALL[:3])
        self.assertEqual(list(items), [])
        items = self.consume(GOOD)
        self.assertRaises(KeyError, items.throw, KeyError())
        self.assertEqual(list(items), [])

    def test_each_item_may_have_an_event_loop_of_its_own(self) -> None:
        items = diseq.AsyncClient(GOOD, trust=TRUST).consume('log', last=7)

        async def take(timeout: float) -> diseq.Item | None:
            return await asyncio.wait_for(anext(items, None), timeout)

        taken: list[diseq.Item | None] = []
        while None not in taken:
            for timeout in 0.001, PATIENCE_SECONDS:
                with suppress(asyncio.TimeoutError):
                    taken.append(asyncio.run(take(timeout)))
        self.assertEqual([each for each in taken if each], ALL)


class Async(unittest.IsolatedAsyncioTestCase):
    def consume(self, *nodes: str, **options: Any) -> AsyncGenerator[diseq.Item]:
        self.client = diseq.AsyncClient(nodes, trust=TRUST)
        self.addAsyncCleanup(self.client.close)
        return self.client.consume('log', **options)

    async def time_out(self, items: AsyncGenerator[diseq.Item]) -> asyncio.Task[Any]:
        """Returns the request that goes on."""
        while not (requests := self.client._session().calls._tasks):
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(items), 0.01)
        return next(iter(requests))

    async def test_a_cancellation_at_any_turn_of_the_loop_loses_no_item(self) -> None:
        items, taken = self.consume(GOOD, last=7), []
        for turns in itertools.cycle(range(5)):
            call = asyncio.ensure_future(anext(items, None))
            for _ in range(turns):
                await asyncio.sleep(0)
            call.cancel()
            with suppress(asyncio.CancelledError):
                taken.append(await call)
            if None in taken:
                break
        self.assertEqual(taken, [*ALL, None])

    async def test_short_timeouts_get_past_a_frozen_node(self) -> None:
        items, taken = self.consume(FROZEN, GOOD, last=7), []
        for _ in range(int(PATIENCE_SECONDS / 0.05)):
            with suppress(asyncio.TimeoutError):
                if None not in taken:
                    taken.append(await asyncio.wait_for(anext(items, None), 0.05))
        self.assertEqual(taken, [*ALL, None])

    async def test_an_unattended_request_ends_by_itself_or_with_aclose(self) -> None:
        with mock.patch('diseq._reading.reading._UNATTENDED_SECONDS', 0.05):
            request = await self.time_out(self.consume(FROZEN))
        await asyncio.wait([request], timeout=PATIENCE_SECONDS)
        self.assertTrue(request.cancelled())
        async with aclosing(self.consume(FROZEN)) as items:
            request = await self.time_out(items)
        self.assertTrue(request.cancelled())
        self.assertEqual([each async for each in items], [])

    async def test_a_request_that_someone_else_cancels_is_not_the_end(self) -> None:
        items = self.consume(FROZEN, GOOD)
        (await self.time_out(items)).cancel()
        self.assertEqual(await anext(items), ALL[0])

    async def test_a_range_of_a_closed_client_keeps_raising(self) -> None:
        items = self.consume(GOOD, last=7)
        await anext(items)
        await self.client.close()
        for _ in range(2):
            with self.assertRaises(diseq.AbortedError):
                await anext(items)

    async def test_it_has_the_methods_of_a_generator(self) -> None:
        items = self.consume(GOOD)
        self.assertIsInstance(items, AsyncGenerator)
        first, second = await asyncio.gather(items.asend(None), anext(items), return_exceptions=True)
        self.assertEqual([first, type(second), await items.asend('ignored')], [ALL[0], RuntimeError, ALL[1]])
        with self.assertRaises(KeyError):
            await items.athrow(KeyError())
        self.assertIsNone(await anext(items, None))


if __name__ == '__main__':
    unittest.main()
