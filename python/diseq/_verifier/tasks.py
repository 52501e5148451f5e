"""What the consumer needs of asyncio.

The consumer is written as coroutines, which the package `diseq` runs on its own connections. asyncio and urllib are
imported late, so that the offline commands load no network code.
"""

import _thread


async def sleep(seconds: float) -> None:
    import asyncio

    await asyncio.sleep(seconds)


async def stop(tasks: list) -> None:
    """Cancels tasks whose outcome no longer matters, and waits until they have ended."""
    import asyncio

    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def in_thread(work, *arguments):
    """Like asyncio.to_thread, whose threads delay the exit, and which fails once the main thread has ended."""
    import asyncio
    from concurrent.futures import Future

    result = Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(work(*arguments))
        except Exception as error:
            result.set_exception(error)

    try:
        # `Thread.start` waits for the thread, and under gevent other greenlets would run within this task.
        _thread.start_new_thread(run, ())
    except RuntimeError:  # Python starts no thread during its last finalizers.
        run()
    waiting = asyncio.wrap_future(result)
    # The thread may fail after the caller has been cancelled.
    waiting.add_done_callback(lambda done: done.cancelled() or done.exception())
    return await waiting
