"""Usage: writer.py write|check FILE STEP. Writes synced blocks, STEP bytes apart, until /run/written exists."""

import os
import sys
import time
from pathlib import Path

mode, path, step = sys.argv[1], sys.argv[2], int(sys.argv[3])
count = Path(path + ".count")


def block(number: int) -> bytes:
    return b"%16d" % number * 256


file = os.open(path, os.O_RDWR | os.O_CREAT)
if mode == "write":
    number = 0
    while not os.path.exists("/run/written"):
        os.pwrite(file, block(number), number * step)
        os.fsync(file)
        number += 1
        time.sleep(0.2)
    count.write_text(str(number))
else:
    numbers = range(int(count.read_text()))
    lost = [it for it in numbers if os.pread(file, 4096, it * step) != block(it)]
    assert numbers and not lost, lost
