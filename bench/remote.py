#!/usr/bin/env python3
"""Times a save, a branch switch and a reconnection through a real sshd, at a round trip of 30 ms.

Usage, as root: unshare -nm bench/remote.py RESONATE [resonate] [mutagen]

docs/dev/benchmarking.md describes the workloads.
"""

from __future__ import annotations

import asyncio
import os
import random
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack, suppress
from pathlib import Path

ROUND_TRIP = 0.03
FILES = 3000
PATIENCE = 60
EDITED = "p1/edit.js"


class Line:
    """A TCP proxy on loopback that adds the round trip, and can reset its connections."""

    def __init__(self, port: int, server_port: int) -> None:
        self.server_port = server_port
        self.writers: list[asyncio.StreamWriter] = []
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.server = asyncio.run_coroutine_threadsafe(asyncio.start_server(self.serve, "127.0.0.1", port), self.loop).result()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await asyncio.sleep(ROUND_TRIP)  # the handshake of TCP
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.server_port)
        self.writers += writer, far_writer
        await asyncio.gather(self.carry(reader, far_writer), self.carry(far_reader, writer))

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def deliver() -> None:
            while (item := await queue.get())[1]:
                await asyncio.sleep(item[0] - self.loop.time())
                if not writer.is_closing():
                    writer.write(item[1])
            writer.close()

        delivering = asyncio.create_task(deliver())
        with suppress(OSError):
            while data := await reader.read(1 << 18):
                queue.put_nowait((self.loop.time() + ROUND_TRIP / 2, data))
        queue.put_nowait((0, b""))
        await delivering

    def reset(self) -> None:
        def abort() -> None:
            while self.writers:
                self.writers.pop().transport.abort()

        self.loop.call_soon_threadsafe(abort)


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def has(path: Path, text: str) -> bool:
    try:
        return path.read_text() == text
    except FileNotFoundError:
        return False


def sources(branch: str, step: int) -> Iterable[tuple[str, str]]:
    """Yields the name and the text of every step-th file. Every tenth differs between the branches."""
    for i in range(0, FILES, step):
        yield f"p{i % 60}/f{i}.js", f"// {branch if i % 10 == 0 else ''} {i}\n" * 200


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(4)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


class Pair:
    """Two folders that one tool syncs, with their own sshd."""

    def __init__(self, tool: str, cleanup: ExitStack) -> None:
        self.tool, self.cleanup = tool, cleanup
        self.top = Path(tempfile.mkdtemp(prefix="bench-"))
        cleanup.callback(shutil.rmtree, self.top, ignore_errors=True)
        cleanup.callback(time.sleep, 1)  # the far side stops when its login has ended
        self.near, self.far = self.top / "home/code", self.top / "far/code"
        self.saves, self.branch, self.last_turn = 0, "other", 0.0
        self.env = {
            "PATH": f"{self.top}/bin:{os.environ['PATH']}",
            "HOME": f"{self.top}/home",
            "MUTAGEN_SSH_PATH": f"{self.top}/bin",
            "MUTAGEN_DISABLE_AUTOSTART": "1",
        }

    def run(self, command: str) -> None:
        subprocess.run(command, shell=True, check=True, env=self.env, cwd=self.near, stdout=subprocess.DEVNULL)

    def spawn(self, *command: str | Path) -> None:
        with open(self.top / "log", "a") as log:
            self.cleanup.callback(stop, subprocess.Popen(command, env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def make_repository(self) -> None:
        self.far.mkdir(parents=True)
        write(self.near / EDITED, "0\n")
        for branch, step, begin in ("main", 1, "git init -q -b main"), ("other", 10, "git checkout -qb other"):
            for name, text in sources(branch, step):
                write(self.near / name, text)
            self.run(f"{begin} && git add -A && git -c gc.auto=0 -c user.name=bench -c user.email=bench@example.net commit -qm files")

    def start_sshd(self, port: int) -> None:
        top, server_port = self.top, port + 100
        self.line = Line(port, server_port)
        self.cleanup.callback(self.line.reset)
        self.run(f"ssh-keygen -qt ed25519 -N '' -f {top}/key")
        server = [f"HostKey {top}/key", f"ListenAddress 127.0.0.1:{server_port}", f"AuthorizedKeysFile {top}/key.pub", "StrictModes no"]
        server += ["PidFile none", f"SetEnv HOME={top}/far", 'ForceCommand cd "$HOME" && eval "$SSH_ORIGINAL_COMMAND"']
        client = ["HostName 127.0.0.1", f"Port {port}", f"IdentityFile {top}/key", f"UserKnownHostsFile {top}/known"]
        client += ["StrictHostKeyChecking accept-new", "LogLevel error"]
        write(top / "sshd", "\n".join(server) + "\n")
        write(top / "ssh", "\n".join(client) + "\n")
        for program, flags in ("ssh", ""), ("scp", "-O"):
            write(top / "bin" / program, f'#!/bin/sh\nexec {shutil.which(program)} {flags} -F {top}/ssh "$@"\n')
            (top / "bin" / program).chmod(0o755)
        self.spawn("/usr/sbin/sshd", "-Def", top / "sshd")

    def start(self, resonate: Path, port: int) -> None:
        self.make_repository()
        self.start_sshd(port)
        if self.tool == "mutagen":
            self.spawn("mutagen", "daemon", "run")
        time.sleep(1)  # for sshd and Mutagen to listen
        if self.tool == "mutagen":
            self.run(f"mutagen sync create --ignore-vcs {self.near} far:{self.far}")
        else:
            self.spawn(resonate, "-dir", self.near, "-port", "0", "-peer", "root@far:code", "-exclude", ".git", "-yes")

    def await_files(self, files: Iterable[tuple[str, str]]) -> None:
        deadline = time.monotonic() + PATIENCE
        for name, text in files:
            while not has(self.far / name, text):
                if time.monotonic() > deadline:
                    sys.exit(f"{self.tool}: {name} has not arrived. The log ends with:\n{(self.top / 'log').read_text()[-2000:]}")
                time.sleep(0.001)

    def save(self) -> None:
        self.saves += 1
        write(self.near / EDITED, f"{self.saves}\n")
        self.await_files([(EDITED, f"{self.saves}\n")])

    def switch(self) -> None:
        self.branch = "main" if self.branch == "other" else "other"
        self.run(f"git checkout -q {self.branch}")
        self.await_files(sources(self.branch, 10))

    def reconnect(self) -> None:
        self.line.reset()
        time.sleep(0.01)
        self.save()

    def log_in(self) -> None:
        self.run("ssh far true")


def measure(title: str, pairs: list[Pair], action: Callable[[Pair], None], runs: int, pause: float, period: float = 0) -> None:
    """Prints the median and all samples in ms. The pairs take turns, so that a change of load meets all."""
    samples: dict[str, list[float]] = {pair.tool: [] for pair in pairs}
    for _ in range(runs):
        for pair in pairs:
            time.sleep(max(pause * (1 + random.random()), pair.last_turn + period - time.monotonic()))
            pair.last_turn = time.monotonic()
            action(pair)
            samples[pair.tool].append((time.monotonic() - pair.last_turn) * 1000)
    print(title)
    for tool, times in samples.items():
        print(f"  {tool:9}{statistics.median(times):6.0f} ms   ", *map(round, times), flush=True)


def main() -> None:
    tools = sys.argv[2:] or ["resonate", "mutagen"]
    if len(sys.argv) < 2 or not set(tools) <= {"resonate", "mutagen"} or len(socket.if_nameindex()) > 1:
        sys.exit(__doc__)
    subprocess.run("ip link set lo up && mount -t tmpfs -o mode=755 run /run && mkdir /run/sshd", shell=True, check=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.setswitchinterval(0.0005)  # the lines share the interpreter with the loop that looks for files
    with ExitStack() as cleanup:
        pairs = [Pair(tool, cleanup) for tool in tools]
        for i, pair in enumerate(pairs):
            pair.start(Path(sys.argv[1]).resolve(), 2222 + i)
            pair.await_files(sources(pair.branch, 1))
            pair.save()
        measure("save", pairs, Pair.save, 15, 0.4)
        for pair in pairs:
            pair.switch()
        measure("branch switch", pairs, Pair.switch, 7, 1)
        measure("reconnection", pairs, Pair.reconnect, 5, 1, period=16)
        measure("ssh HOST true", pairs, Pair.log_in, 5, 0.2)
        for pair in pairs:
            pair.await_files(sources(pair.branch, 1))
    print(f"load {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
