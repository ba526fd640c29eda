"""Writes a file while this client loses two bricks, one after the other, as a fenced node does."""

import os
import subprocess


def lose(server: str) -> None:
    bricks = ["ipproto", "tcp", "dport", "49152-60999"]
    subprocess.run(["ip", "rule", "add", "to", server, *bricks, "prohibit"], check=True)


def write(file: int, text: bytes) -> None:
    os.pwrite(file, text, 0)
    os.fdatasync(file)


def main() -> None:
    file = os.open("/grdata/row", os.O_RDWR | os.O_CREAT)
    write(file, b"old")
    lose("10.99.0.31")
    # This returns when the client has given up on that brick.
    os.statvfs("/grdata")
    write(file, b"new")
    lose("10.99.0.33")


main()
