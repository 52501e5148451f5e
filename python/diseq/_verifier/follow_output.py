"""The output and the cursor file of `diseq-verify follow`."""

import errno
import json
import os
import stat
from contextlib import suppress
from pathlib import Path
from typing import Self

from .refusals import demand, naming


def ends_within_line(output: int) -> bool:
    """Whether a regular file's last byte is not a line feed. False if the system cannot reopen it; Linux can."""
    status = os.fstat(output)
    if stat.S_ISREG(status.st_mode) and status.st_size:
        with suppress(OSError), open('/dev/fd/%d' % output, 'rb') as file:
            return os.pread(file.fileno(), 1, status.st_size - 1) != b'\n'
    return False


def is_piped(output: int) -> bool:
    """Whether another program reads the output. Sockets count as pipes, except systemd's journal."""
    status = os.fstat(output)
    is_journal = os.environ.get('JOURNAL_STREAM') == '%d:%d' % (status.st_dev, status.st_ino)
    return (stat.S_ISFIFO(status.st_mode) or stat.S_ISSOCK(status.st_mode)) and not is_journal


def write_whole(output: int, text: str) -> None:
    """Writes without a buffer, which a kill would cut within a line. Takes back a line that fits only in part."""
    data, written = text.encode(), 0
    try:
        while written < len(data):
            written += os.write(output, data[written:])
    except OSError:
        if written:
            with suppress(OSError):
                os.ftruncate(output, os.fstat(output).st_size - written)
        raise


def demand_roots_directory(name: str) -> None:
    """Root must not write beside a file if another user could put a symlink there, or on the way to it."""
    if not hasattr(os, 'geteuid') or os.geteuid() != 0:
        return
    # In a user namespace, the host's root has another number.
    trusted = (0, os.stat('/').st_uid)
    for path in (Path(name).absolute(), Path(name).resolve()):
        for directory in reversed(path.parents):
            status = directory.stat()
            # In a sticky directory such as /tmp, users can replace only their own entries.
            is_shared = status.st_mode & 0o022 and (directory == path.parent or not status.st_mode & stat.S_ISVTX)
            why = "another user can change %s; use a directory of root's, or run this as another user" % directory
            demand(not is_shared and status.st_uid in trusted and directory.lstat().st_uid in trusted, 'unsafe', why)
            # Nobody else can reach what is below it.
            if not status.st_mode & 0o011:
                break


class CursorFile:
    """Restricts a cursor file to one reader. The lock is that of "diseq follow", and ends with the process."""

    def __init__(self, name: str):
        self.name, self.path, self.lock, self.content = name, os.path.realpath(name), None, None

    def __enter__(self) -> Self:
        with naming(self.name):
            demand_roots_directory(self.name)
        folder = os.path.join(os.path.dirname(self.path), '.%s.lock' % os.path.basename(self.path))
        # Windows and some file systems have no such locks. `save` still notices another reader.
        with suppress(ImportError, OSError):
            import fcntl

            with suppress(FileExistsError):
                os.mkdir(folder)
            self.lock = open(os.path.join(folder, 'LOCK'), 'ab')
            try:
                fcntl.lockf(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError as error:
                with naming(self.name):
                    why = 'it is in use by another reader; stop that one, or give each a file of its own'
                    demand(error.errno not in (errno.EACCES, errno.EAGAIN), 'in-use', why)
        self.content = self.read()
        return self

    def __exit__(self, *_) -> None:
        if self.lock:
            self.lock.close()

    def read(self):
        if not os.path.isfile(self.path):
            return None
        with open(self.path, 'rb') as file:
            return file.read()

    def save(self, cursor: dict) -> None:
        """The file never runs ahead of the output, even after a power failure."""
        if stat.S_ISREG(os.fstat(1).st_mode):
            os.fsync(1)
        with naming(self.name):
            why = 'it was changed by another process; give each reader a file of its own'
            demand(self.read() in (None, self.content), 'in-use', why)
        self.content = (json.dumps(cursor) + '\n').encode()
        with open(self.path + '.new', 'wb') as file:
            file.write(self.content)
            file.flush()
            os.fsync(file.fileno())
        os.replace(self.path + '.new', self.path)
