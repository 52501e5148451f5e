"""A wait for the result of `send_group`."""

import asyncio
import unittest

from fake_node import FakeNode

from diseq import AsyncClient, Client, Message, RefusedError, Sent

A, B, C, D = (Message(each) for each in (b'a', b'b', b'c', b'd'))


class Groups(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.client = Client(self.node.url, repeats_are_retries=True)
        self.addCleanup(self.client.close)

    def test_a_wait_for_whole_groups_succeeds_in_any_order(self) -> None:
        self.node.positions = {B.id: {'index': 1}, C.id: {'height': 2, 'index': 7}, D.id: {'height': 2, 'index': 8}}
        sent = self.client.send_group([A, B]) + self.client.send_group([C, D])
        self.assertEqual(sent, [Sent(each.id) for each in (A, B, C, D)])
        self.assertEqual([each.index for each in self.client.wait_many(reversed(sent))], [8, 7, 1, 0])

    def test_a_wait_for_a_split_group_fails(self) -> None:
        for position in {'height': 2, 'index': 1}, {'index': 2}:
            self.node.positions = {B.id: position}
            with self.assertRaises(RefusedError) as raised:
                self.client.wait_many([self.client.send(C), *self.client.send_group([A, B])])
            error = raised.exception
            self.assertEqual((error.code, error.index, error.may_become_final), ('not-a-group', 2, True))
            self.assertEqual(len(self.client.wait_many(self.client.send_many([A, B]))), 2)

    def test_so_does_the_wait_of_an_async_client(self) -> None:
        async def send() -> None:
            async with AsyncClient(self.node.url) as client:
                await client.wait_many(await client.send_group([A, B]))

        with self.assertRaisesRegex(RefusedError, 'not as a group'):
            asyncio.run(send())

    def test_the_messages_of_a_refused_group_may_be_final(self) -> None:
        self.node.refuses_groups = True
        with self.assertRaises(RefusedError) as raised:
            self.client.send_group([A, B])
        self.assertEqual((raised.exception.code, raised.exception.may_become_final), ('not-a-group', True))
