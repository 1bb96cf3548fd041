"""Shows resonate's emblems and menu in Nautilus, Nemo and Caja.

This file decides nothing. It tells "resonate file-manager" which directories are shown, and displays what that program
answers. The Go package cmd/resonate/internal/filemanager describes the messages. No call waits for the program.
"""

from __future__ import annotations

import json
import sys
from collections import deque
from collections.abc import Callable
from typing import Any, NamedTuple, TypedDict
from urllib.parse import unquote_to_bytes

from gi.repository import Gio, GLib, GObject

PROGRAM = b"resonate"
RESTART_SECONDS = 10
REFRESH_MILLISECONDS = 200
LULL_MILLISECONDS = 300
BATCH = 100  # files that get their emblems at once
PIPE_BUF = 4096  # a pipe that is ready takes so many bytes without blocking

# The file manager has loaded its own library. The three have the same interface.
manager: Any = next(m for name in ("Nautilus", "Nemo", "Caja") if (m := sys.modules.get("gi.repository." + name)))


class Entry(TypedDict):
    """An entry of the menu."""

    action: str  # empty for one that only informs
    label: str
    several: bool  # it also applies to several files at once


class Look(NamedTuple):
    """What is shown for a file."""

    emblem: str
    menu: list[Entry]


NOTHING = Look("", [])


class Directory:
    """The looks and the files of a directory, by name. The empty name is the directory itself."""

    def __init__(self) -> None:
        self.looks: dict[bytes, Look] = {}
        # Weak references. A name can have several: the file manager may still ask about a deleted file of that name.
        self.files: dict[bytes, list[Callable[[], Any]]] = {}

    def is_shown(self) -> bool:
        return any(file() for files in self.files.values() for file in files)

    def files_named(self, name: bytes) -> list[Any]:
        return [file for reference in self.files.get(name, []) if (file := reference())]

    def remember(self, name: bytes, file: Any) -> None:
        others = [other for other in self.files_named(name) if other != file]
        self.files[name] = [each.weak_ref() for each in [*others, file]]

    def show(self, name: bytes, look: Look) -> None:
        is_first = name not in self.looks
        self.looks[name] = look
        for file in self.files_named(name):
            if is_first and name and look.emblem:  # there is no emblem to remove, and this is much faster
                file.add_emblem(look.emblem)
            else:
                file.invalidate_extension_info()


class Program:
    """A running "resonate file-manager". It exits with the file manager, when its input ends."""

    def __init__(self, received: Callable[[Any], None], ended: Callable[[], None]) -> None:
        flags = Gio.SubprocessFlags.STDIN_PIPE | Gio.SubprocessFlags.STDOUT_PIPE
        self.process = Gio.Subprocess.new([PROGRAM, b"file-manager"], flags)
        self.received, self.ended = received, ended
        self.unsent = bytearray()
        self.read(Gio.DataInputStream.new(self.process.get_stdout_pipe()))

    def read(self, lines: Any) -> None:
        """Read the next message when the file manager is idle, so a large directory opens first."""
        lines.read_line_async(GLib.PRIORITY_LOW, None, self.on_line)

    def send(self, action: str, uris: list[str]) -> None:
        idle = not self.unsent
        self.unsent += json.dumps({"action": action, "uris": uris}).encode() + b"\n"
        if idle:
            self.write(self.process.get_stdin_pipe())

    def write(self, pipe: Any) -> None:
        pipe.write_bytes_async(GLib.Bytes(bytes(self.unsent[:PIPE_BUF])), GLib.PRIORITY_DEFAULT, None, self.on_written)

    def on_written(self, pipe: Any, result: Any) -> None:
        try:
            del self.unsent[: pipe.write_bytes_finish(result)]
        except GLib.Error:
            return  # it has exited, which on_line notices
        if self.unsent:
            self.write(pipe)

    def on_line(self, lines: Any, result: Any) -> None:
        try:
            message = json.loads(lines.read_line_finish(result)[0] or b"")
        except (GLib.Error, ValueError):
            self.process.force_exit()
            self.ended()
            return
        self.read(lines)
        self.received(message)


class Shown:
    """The directories of which the file manager has files, by URI."""

    def __init__(self) -> None:
        self.directories: dict[str, Directory] = {}
        self.program: Program | None = None
        self.refresh_is_due = False
        self.asked = 0  # files, since the file manager was last idle
        self.waiting: deque[Any] = deque()
        self.start()

    def start(self) -> None:
        try:
            self.program = Program(self.on_message, self.on_end)
        except GLib.Error:
            return  # resonate is not installed
        self.send("watch", list(self.directories))

    def send(self, action: str, uris: list[str]) -> None:
        if self.program and uris:
            self.program.send(action, uris)

    def decorate(self, file: Any) -> None:
        """Give a file its emblem. Of many, the rest wait until the file manager is idle, so a large directory opens first."""
        self.asked += 1
        if self.asked == 1:
            GLib.timeout_add(LULL_MILLISECONDS, self.await_lull, 0)
        if self.asked <= BATCH:
            self.add_emblem(file)
        else:
            self.waiting.append(file)

    def await_lull(self, asked_before: int) -> None:
        if self.asked - asked_before > BATCH:
            GLib.timeout_add(LULL_MILLISECONDS, self.await_lull, self.asked)
        else:
            GLib.idle_add(self.on_idle, priority=GLib.PRIORITY_LOW)

    def on_idle(self) -> bool:
        for _ in range(min(BATCH, len(self.waiting))):
            self.add_emblem(self.waiting.popleft())
        if not self.waiting:
            self.asked = 0
        return bool(self.waiting)

    def add_emblem(self, file: Any) -> None:
        if emblem := self.look_of(file, has_changed=True).emblem:  # or it is new
            file.add_emblem(emblem)

    def look_of(self, file: Any, *, itself: bool = False, has_changed: bool = False) -> Look:
        """Return the look of a file, and have the file manager ask again when that changes."""
        uri: str = file.get_uri()
        if not uri.startswith("file:///"):
            return NOTHING
        parent, _, name = (uri.removesuffix("/") + "/" if itself else uri).rpartition("/")
        directory = self.directories.get(parent)
        if directory is None:
            self.forget_closed()
            directory = self.directories[parent] = Directory()
            self.send("watch", [parent])
        key = unquote_to_bytes(name)
        if has_changed and key in directory.files and not self.refresh_is_due:
            self.refresh_is_due = True
            GLib.timeout_add(REFRESH_MILLISECONDS, self.refresh)
        directory.remember(key, file)
        return directory.looks.get(key, NOTHING)

    def refresh(self) -> None:
        self.refresh_is_due = False
        self.send("refresh", list(self.directories))

    def forget_closed(self) -> None:
        closed = [uri for uri, directory in self.directories.items() if not directory.is_shown()]
        for uri in closed:
            del self.directories[uri]
        self.send("forget", closed)

    def on_message(self, message: Any) -> None:
        self.forget_closed()
        if directory := self.directories.get(message["directory"]):
            look = Look(message["emblem"], message["menu"])
            for name in message["names"]:
                directory.show(unquote_to_bytes(name), look)

    def on_end(self) -> None:
        self.program = None
        for directory in self.directories.values():
            for name in list(directory.looks):
                directory.show(name, NOTHING)
        GLib.timeout_add_seconds(RESTART_SECONDS, self.start)

    def menu(self, place: str, files: list[Any], entries: list[Entry]) -> list[Any]:
        uris = [file.get_uri() for file in files]
        items = []
        for number, entry in enumerate(entries):
            label = entry["label"].replace("_", "__")  # a single one would mark a shortcut
            name = f"resonate-{place}-{entry['action'] or number}"
            item = manager.MenuItem(name=name, label=label, sensitive=bool(entry["action"]))
            item.connect("activate", lambda _, action: self.send(action, uris), entry["action"])
            items.append(item)
        return items


class Resonate(GObject.GObject, manager.InfoProvider, manager.MenuProvider):  # type: ignore[misc]
    """The calls of the file manager. Some versions pass a window as the first argument."""

    loaded = False

    def __init__(self) -> None:
        super().__init__()
        # If both a package and the user have installed this file, it is loaded twice.
        self.shown = None if Resonate.loaded else Shown()
        Resonate.loaded = True

    def update_file_info(self, file: Any) -> None:
        if self.shown:
            self.shown.decorate(file)

    def get_file_items(self, *arguments: Any) -> list[Any]:
        files = arguments[-1]
        if not self.shown or not files:
            return []
        entries = [e for e in self.shown.look_of(files[0]).menu if e["several"] or len(files) == 1]
        for file in files[1:]:
            menu = self.shown.look_of(file).menu
            entries = [e for e in entries if e in menu]
        return self.shown.menu("files", files, entries)

    def get_background_items(self, *arguments: Any) -> list[Any]:
        directory = arguments[-1]
        if not self.shown or not directory:
            return []
        return self.shown.menu("directory", [directory], self.shown.look_of(directory, itself=True).menu)
