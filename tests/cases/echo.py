"""`serve` answers TCP and UDP on two ports. `try PROTOCOL:ADDRESS:PORT...` prints 1 or 0 for each target."""

import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}


def serve(protocol: str, port: int) -> None:
    own = socket.socket(type=KINDS[protocol])
    own.bind(("", port))
    while protocol == "UDP":
        own.sendto(*own.recvfrom(16))
    own.listen(64)
    while True:
        with own.accept()[0] as other:
            other.sendall(other.recv(16))


def answers(target: str) -> str:
    protocol, address, port = target.split(":")
    with socket.socket(type=KINDS[protocol]) as own:
        own.settimeout(1.5)
        try:
            own.connect((address, int(port)))
            own.send(b"1")
            return own.recv(1).decode()
        except OSError:
            return "0"


if sys.argv[1] == "serve":
    for name in KINDS:
        for number in (7000, 7001):
            threading.Thread(target=serve, args=(name, number)).start()
else:
    with ThreadPoolExecutor(32) as pool:
        print("".join(pool.map(answers, sys.argv[2:])))
