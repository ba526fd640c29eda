"""Writes a file while this client loses two bricks, one after the other, as a fenced node does."""

import os
import subprocess
import time
from multiprocessing import Pool
from pathlib import Path


def lose(server: str) -> None:
    bricks = ["ipproto", "tcp", "dport", "49152-60999"]
    subprocess.run(["ip", "rule", "add", "to", server, *bricks, "prohibit"], check=True)


def main() -> None:
    # A process that starts later would close its copy of the file. GlusterFS then updates its records at once.
    with Pool(1) as other:
        Path("/grdata/row").write_text("old")
        # Until the records of this write are complete on all bricks.
        time.sleep(2)
        file = os.open("/grdata/row", os.O_RDWR)
        other.apply(lose, ["10.99.0.31"])
        # This returns when the client has given up on that brick.
        os.statvfs("/grdata")
        os.pwrite(file, b"new", 0)
        os.fdatasync(file)
        other.apply(lose, ["10.99.0.33"])


main()
