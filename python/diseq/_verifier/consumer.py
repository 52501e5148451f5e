"""The consumer (docs/protocol.md, section 10)."""

import math
import queue
import threading
from functools import lru_cache, partial

from .content import content_fields
from .cursors import Pin, demand_consistent, demand_cursor, known_block, pins_of, start_cursor, with_pin
from .failover import Failover
from .iterators import ResumableIterator
from .latest import CatchUp, highest_above, latest_height, watching_lag
from .limits import POLL_SECONDS
from .node import Node, Page, may_jump
from .pacing import Attempt, Paging
from .periods import IDLE_CHAIN_ADVICE, demand_not_ahead, now_ms, time_of, time_text, until_of
from .private_loop import PrivateLoop
from .refusals import Refused, demand, naming
from .senders import judge_senders, listed_verdict
from .strict_json import namespace_of
from .subjects import subject_of
from .tasks import sleep
from .trust import Trust
from .typos import typo_warnings


async def tied_page(attempt: Attempt, anchor: Trust, namespace: str, start: int, last, pins: list, paging: Paging):
    """The node's next page, and the ends of the pages that link it to the pins; None if it lacks any of them. Former
    validators could have signed the page, so it counts only with those links (N4)."""
    stops = [pin.height for pin in pins if not pin.is_passable or may_jump(anchor, namespace)]
    # Pages that are read twice must end at the same blocks both times.
    page = await attempt.node.page(anchor, namespace, start, min([last, *stops]), attempt, None if pins else paging)
    if page is None:
        return None
    later, ends = page, []
    for pin in pins:
        while later.blocks[-1].height < pin.height:
            end = later.blocks[-1].header
            after = later.trust.with_checkpoint(later.trust.checkpoint_at(end))
            later = await attempt.node.page(after, namespace, end['height'] + 1, pin.height, attempt)
            if later is None:
                return None
            ends.append(Pin(later.blocks[-1].height, later.blocks[-1].header['id'], pin.source))
        header = next(each.header for each in reversed(later.blocks) if each.height == pin.height)
        demand(header['id'] == pin.id, 'other-history', 'its blocks do not lead to %s' % pin.source)
    return page, ends


def copy_of(value):
    """Of parsed JSON. It is several times faster than copy.deepcopy, and runs for every item."""
    if isinstance(value, dict):
        return {name: copy_of(each) if isinstance(each, (dict, list)) else each for name, each in value.items()}
    return [copy_of(each) for each in value] if isinstance(value, list) else value


class Consumer:
    """Reads a namespace page by page: `next_page`, then `items_after` until that needs another page. Both can be
    repeated after any exception. The arguments are those of `consume`, and `namespace` may be a list from `subject_of`.
    The latest block is never below `written_height`."""

    def __init__(self, trust, nodes, namespace, cursor, first, last, senders, checkpoint, on_failure, since=None, until=None, written_height=0) -> None:
        demand(nodes, 'malformed', 'expected at least one node')
        self.given = given = None if checkpoint is None else trust.with_checkpoint(checkpoint)
        if not isinstance(namespace, list):
            with naming('namespace'):
                namespace_of(namespace)
        # `begin` finds such a start, and moves the cursor there.
        self.starts_latest, self.since = cursor is None and first == 'latest', time_of(since or 0) * (cursor is None)
        cursor = start_cursor(trust, namespace, 1 if self.starts_latest else first, checkpoint) if cursor is None else cursor
        with naming('cursor'):
            demand_cursor(trust, namespace, cursor)
            self.cursor, self.anchor = with_pin(cursor), trust.with_checkpoint(cursor['checkpoint'])
            if given:
                demand_consistent(self.cursor, self.anchor, given)
        self.trust, self.namespace, self.last, self.senders = trust, namespace, last, senders
        self.ends_latest, self.known = last == 'latest', known_block(self.cursor, given)
        self.watched, self.failover, self.paging = watching_lag(trust, self.known), Failover(nodes, on_failure), Paging()
        self.floor = max(self.known, Pin(written_height, None, "this client's last write"), key=lambda each: each.height)
        self.catch_up, self.until = CatchUp(), until_of(until, since, last)
        # The first page must lead through all pins. The ends of the pages in between are then trusted too, the nearest last.
        self.start, self.pins, self.ahead = None, [], []
        self.has_had_page = self.has_ended = False
        # The current page and the generator of its remaining items; how many items there have been, and the last one.
        self.page, self.rest, self.count, self.item = None, None, 0, None
        # The lag in the last progress item, and the highest block that any node could prove when all were asked.
        self.lag = self.highest = None
        # A node cannot always tell that it is behind, so its lag of 0 is held back until the others have been asked.
        self.is_lag_in_doubt = False

    def newest(self) -> Trust:
        return self.given if self.given and self.given.checkpoint['height'] > self.anchor.checkpoint['height'] else self.anchor

    async def latest(self) -> int:
        return await latest_height(self.failover.nodes, self.newest(), self.namespace, self.floor, self.failover.on_failure, self.catch_up)

    async def latest_once_reachable(self) -> int:
        async def prove(attempt: Attempt) -> int:
            return await attempt.node.proven_height(self.newest(), self.namespace, await attempt.node.report(self.trust))

        while True:
            # Waits and gives up by the rules for a page, so that one faulty node cannot stop the consumer.
            await self.failover.first_answer(prove)
            try:
                return await self.latest()
            except Refused as refusal:
                self.failover.on_failure(refusal.places[-1], refusal)
            await sleep(POLL_SECONDS)

    async def find_start(self) -> None:
        """Moves a new cursor past the latest block, or close to a time. `items` skips what is still too early."""
        first = self.cursor['from']
        if self.starts_latest:
            first = 1 + (self.last if self.ends_latest else await self.latest_once_reachable())
        trusted = self.given and self.given.checkpoint
        is_before = trusted and (trusted['height'] < first or trusted['time'] < self.since)
        # A later checkpoint is no anchor for the search, but the consumer links the result to it.
        anchor, limit = (self.given, math.inf) if is_before else (self.anchor, trusted['height'] - 1 if trusted else math.inf)
        found = await self.failover.first_answer(lambda each: each.node.anchor_before(anchor, self.namespace, first, self.since, limit))
        checkpoint = found.checkpoint_at(found.checkpoint)
        cursor = start_cursor(self.trust, self.namespace, max(first, checkpoint['height'] + 1), checkpoint)
        self.cursor = with_pin({**cursor, 'since': self.since})
        self.anchor = self.trust.with_checkpoint(checkpoint)

    async def last_before_until(self) -> int:
        """Block times increase, so the first block at or after `until` proves that the period has no further block."""
        latest, trusted = await self.latest(), self.given and self.given.checkpoint
        genesis = self.trust.with_checkpoint(start_cursor(self.trust, self.namespace, 1, None)['checkpoint'])
        # A later checkpoint is no anchor for the search, but the result must lead to it.
        is_later = trusted and trusted['time'] >= self.until
        anchor, limit = (genesis, trusted['height'] - 1) if is_later else (self.given or genesis, math.inf)
        anchor = await self.failover.first_answer(lambda each: each.node.anchor_before(anchor, self.namespace, 1, self.until, limit))
        pins = [Pin(trusted['height'], trusted['id'], 'the checkpoint')] if is_later and trusted['height'] else []
        # The search ends early at a node that is behind.
        while (height := anchor.checkpoint['height']) < latest:
            ask = partial(tied_page, anchor=anchor, namespace=self.namespace, start=height + 1, last=height + 1, pins=pins, paging=None)
            page, _ = await self.failover.first_answer(ask)
            if page.blocks[-1].time >= self.until:
                demand_not_ahead(page.blocks[-1], 'behind')
                return height
            anchor = anchor.with_checkpoint(page.trust.checkpoint_at(page.blocks[-1].header))
        why = 'no block proves the end of the period: the chain is proven up to block %d (%s). %s'
        raise Refused('behind', why % (height, time_text(anchor.checkpoint['time']), IDLE_CHAIN_ADVICE))

    async def begin(self) -> None:
        if self.until is not None:
            self.last = await self.last_before_until()
        if self.ends_latest:
            self.last = self.highest = await self.latest()
        if self.starts_latest or self.since:
            await self.find_start()
        given, anchor, cursor, failover, newest = self.given, self.anchor, self.cursor, self.failover, self.newest()

        async def ask_links(attempt: Attempt):
            return await attempt.node.demand_links(given, anchor) or None

        if given and given.checkpoint['height'] < anchor.checkpoint['height'] and cursor['next']['height'] <= self.last:
            await failover.first_answer(self.watched(ask_links))
        self.start = max(cursor['from'], anchor.checkpoint['height'] + 1)
        if newest.checkpoint['height'] < self.start:
            self.anchor = newest
        self.pins = [pin for pin in pins_of(cursor, given) if pin.height >= self.start]

    async def next_page(self) -> None:
        """Sets `page`, or `has_ended` after the last block. A page without blocks gives only a progress item."""
        if self.page:
            return
        if self.start is None:
            await self.begin()
        page = await self.read_page()
        if page and not self.has_had_page and self.cursor['number'] == 1:
            seen = {each.message['namespace'] for block in page.blocks for each in block.messages}
            for why in typo_warnings(self.namespace, seen):
                self.failover.on_failure(self.failover.nodes[self.failover.turn].url, Refused('no-pattern', why))
        early = max((each.height for each in page.blocks if each.time < self.cursor.get('since', 0)), default=0) if page else 0
        if early >= self.cursor['from']:
            self.cursor = {**self.cursor, 'from': early + 1, 'next': {'height': early + 1, 'index': 0}}
        self.has_had_page, self.has_ended, self.page = True, page is None, page

    def lag_after(self, height: int, reported: int = 0) -> int:
        return max(reported, (self.highest or 0) - height)

    async def read_page(self):
        if self.is_lag_in_doubt:
            self.highest, self.is_lag_in_doubt = await highest_above(self.failover.nodes, self.anchor, self.namespace), False
            return Page(self.anchor, [], self.lag_after(self.start - 1))
        if self.cursor['next']['height'] > self.last:
            # Such a start may be later at the next run, so the caller needs a cursor even if the range is empty.
            is_cursor_due = not self.has_had_page and (self.starts_latest or self.since)
            return Page(self.anchor, [], 0 if self.starts_latest or self.ends_latest else None) if is_cursor_due else None

        def ask(attempt: Attempt):
            return tied_page(attempt, self.anchor, self.namespace, self.start, self.last, self.pins, self.paging)

        idle = Page(self.anchor, [], self.lag_after(self.start - 1))
        page, ends = await self.failover.first_answer(self.watched(ask), self.lag != idle.lag and (idle, []))
        if not page.blocks:
            # Nodes that are catching up know of later blocks. The lowest claim counts, so one faulty node cannot raise it.
            awaited = min((each.awaited_height for each in self.failover.nodes if each.awaited_height is not None), default=0)
            lag = max(page.lag, awaited - (self.start - 1))
            return await self.read_page() if lag == self.lag else page._replace(lag=lag)
        # The height that ends a period is known before its blocks are read, and a rollback gives such heights to later blocks.
        why = 'block %d is no longer before the end of the period, as after a rollback' % page.blocks[-1].height
        demand(self.until is None or page.blocks[-1].time < self.until, 'other-history', why)
        self.ahead += reversed(ends)
        self.pins = [self.ahead.pop()] if self.ahead else []
        end, have_all_been_asked = page.blocks[-1].height, self.highest is not None or self.failover.is_live
        self.is_lag_in_doubt = page.lag == 0 and end < self.last and len(self.failover.nodes) > 1 and not have_all_been_asked
        return page if page.lag is None else page._replace(lag=self.lag_after(end, page.lag))

    def current_senders(self):
        return self.senders() if callable(self.senders) else self.senders

    def items_after(self, count: int):
        """A list with the item after the first `count`, which is empty at the end; or None if it needs `next_page`."""
        while self.count == count and (page := self.page):
            # An exception may finish the generator, or drop its item. It is then not put back, and the next call makes
            # a new one from the cursor.
            rest, self.rest = self.rest or items_of(page, self.cursor, self.current_senders()), None
            item = next(rest)
            cursor, is_last = item['cursor'], item['kind'] == 'progress'
            if is_last and page.blocks:
                self.anchor, self.start = self.trust.with_checkpoint(cursor['checkpoint']), cursor['checkpoint']['height'] + 1
            # There is no progress before a start that is still to come.
            has_begun = cursor['number'] > 1 or self.since <= now_ms()
            is_shown = has_begun and not (is_last and self.is_lag_in_doubt)
            remainder = {'page': None} if is_last else {'rest': rest}
            # A signal handler cannot run in the middle of this call, as it could between assignments.
            vars(self).update(remainder, cursor=cursor, lag=page.lag, item=item, count=count + is_shown)
        if self.count > count:
            return [{**self.item, 'cursor': copy_of(self.item['cursor'])}]
        return [] if self.has_ended else None


def consume(trust, nodes, namespace=None, cursor=None, first=1, last=math.inf, senders=None, checkpoint=None, on_failure=None, since=None, *, namespaces=None, until=None):
    """Yields the items of a namespace as dicts, like `consume` of diseq/light. Store each item's cursor in the same
    transaction as its effects. `trust` is from read_genesis, `senders` from read_senders or senders_in; `nodes` are URLs or Nodes;
    `cursor` and `checkpoint` are parsed JSON; `first` and `last` are heights or 'latest'; `since` and `until` are as for time_of.
    Instead of `namespace`, `namespaces` lists names in which a final `*` matches any rest. Raises Refused, and
    continues at the same item if it is called again after that or any other exception."""
    import asyncio
    import selectors

    failures = queue.SimpleQueue()

    # As with a generator, the arguments are checked when the first item is taken.
    @lru_cache
    def start() -> Consumer:
        with naming('namespace'):
            demand(not isinstance(namespace, list), 'malformed', 'expected one name; pass a list as "namespaces"')
        subject, sources = subject_of(namespace, namespaces), [each if isinstance(each, Node) else Node(each) for each in nodes]
        return Consumer(trust, sources, subject, cursor, first, last, senders, checkpoint, lambda *failure: failures.put(failure), since, until)

    def next_page() -> None:
        # In a thread, because this one may be running an event loop already.
        private = PrivateLoop(asyncio, selectors)
        loop = private.loop
        task = loop.create_task(start().next_page())
        task.add_done_callback(lambda _: (loop.stop(), failures.put(None)))
        thread = threading.Thread(target=private.run_forever, daemon=True)
        thread.start()
        try:
            while not (task.done() and failures.empty()):
                # None only wakes this thread, and may be left over from an interrupted call.
                if (failure := failures.get()) and on_failure:
                    on_failure(*failure)
        finally:
            loop.call_soon_threadsafe(task.cancel)
            thread.join()
            loop.close()
        task.result()

    def read(count: int) -> list:
        while (items := start().items_after(count)) is None:
            next_page()
        return items

    return ResumableIterator(read)


def items_of(page, cursor, senders):
    """The items of a page that follow the cursor. The page may begin earlier."""
    trust, unread = page.trust, (cursor['next']['height'], cursor['next']['index'])
    height, time = cursor['checkpoint']['height'], cursor['checkpoint']['time']
    verdicts = judge_senders(trust, ((block.height, each) for block in page.blocks for each in block.messages if (block.height, each.index) >= unread))
    for height, time, messages, header, closing in page.blocks:
        checkpoint = trust.checkpoint_at(header) if header else cursor['checkpoint']
        for index, _, message in messages:
            if (height, index) < unread:
                continue
            unlisted = next(verdicts)
            verdict = listed_verdict(unlisted, senders, height)
            item = {'number': cursor['number'], 'height': height, 'index': index}
            if 'reason' in verdict and senders is not None:
                sender = {'sender': unlisted['sender']} if 'sender' in unlisted else {}
                item = {'kind': 'skipped', **item, 'id': message['id'].hex(), 'namespace': message['namespace'], **sender, **verdict}
            else:
                item = {'kind': 'message', **item, 'time': time, **message, 'id': message['id'].hex(), **content_fields(message, verdict)}
            cursor = {**cursor, 'number': cursor['number'] + 1, 'next': {'height': height, 'index': index + 1}}
            if index == messages[-1].index:
                cursor.update(next={'height': height + 1, 'index': 0}, checkpoint=checkpoint)
            proving = closing or header
            cursor = with_pin(cursor, {'height': proving['height'], 'id': proving['id'].hex()})
            yield {**item, 'cursor': cursor}
        cursor = {**cursor, 'checkpoint': checkpoint}
    if cursor['next']['height'] <= height:
        cursor['next'] = {'height': height + 1, 'index': 0}
    lag = {} if page.lag is None else {'lag': page.lag}
    yield {'kind': 'progress', 'height': height, 'time': time, **lag, 'cursor': with_pin(cursor)}
