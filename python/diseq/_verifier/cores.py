"""Work on several cores, for functions that spend most of their time without the GIL."""

import _thread
import os
from contextlib import suppress

# Further threads would mostly wait for the GIL.
THREADS_MAX = 4


def map_on_cores(work, items) -> list:
    """`[work(each) for each in items]`, for a `work` without effects.

    The caller never waits for another thread, and repeats what one has left unfinished. So it gets the result even if
    they do not run: in a forked child, as greenlets, or while Python exits.
    """
    results, turns = {}, iter(range(len(items)))

    def run() -> None:
        for at in turns:
            results[at] = work(items[at])

    with suppress(RuntimeError):  # No further thread can be started.
        for _ in range(min(THREADS_MAX, os.process_cpu_count() or 1) - 1):
            _thread.start_new_thread(run, ())
    run()
    return [results[at] if at in results else work(each) for at, each in enumerate(items)]
