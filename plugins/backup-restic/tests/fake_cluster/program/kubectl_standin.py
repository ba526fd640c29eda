#!/usr/bin/python3 -IS
"""A stand-in for kubectl. Hooks run on this machine.

/srv/pods has lines NAMESPACE NAME PHASE hooks=[ANY] [claim=NAME]... A pod with hooks
gets /srv/hook. One named db* also gets /srv/dump-hook-NAME, or else /srv/dump-hook.
/srv/claims has lines NAME VOLUME|local [ANNOTATION], all in the namespace shop.
"""

import json
import os
import sys
from collections.abc import Iterator


def read(name: str) -> str:
    return open(f"/srv/{name}").read() if os.path.exists(f"/srv/{name}") else ""


def objects() -> Iterator[object]:
    for namespace, name, phase, hooks, *claims in map(str.split, read("pods").splitlines()):
        notes = {"arcus/before-backup": read("hook")}
        if name.startswith("db"):
            notes["arcus/backup-dump"] = read(f"dump-hook-{name}") or read("dump-hook")
        yield {
            "kind": "Pod",
            "metadata": {"namespace": namespace, "name": name, "annotations": {} if hooks == "hooks=" else notes},
            "spec": {"volumes": [{"persistentVolumeClaim": {"claimName": it[6:]}} for it in claims]},
            "status": {"phase": phase},
        }
    for name, volume, *backup in map(str.split, read("claims").splitlines()):
        claim = {"namespace": "shop", "name": name, "annotations": dict(zip(["arcus/backup"], backup))}
        csi = {"driver": "other" if volume == "local" else "volumes.arcus", "volumeHandle": volume}
        yield {"kind": "PersistentVolumeClaim", "metadata": claim}
        yield {"kind": "PersistentVolume", "spec": {"claimRef": claim, "csi": csi}, "status": {"phase": "Bound"}}


def run(words: list[str]) -> int:
    """As in a container, the command has its own session, and outlives kubectl."""
    os.chdir("/srv/shared/claims/shop_db_1")
    if os.path.exists(f"/srv/no-{words[0]}"):
        return 1
    output, into = os.pipe()
    child = os.posix_spawnp(words[0], words, os.environ, setsid=True, file_actions=[(os.POSIX_SPAWN_DUP2, into, 1)])
    os.close(into)
    if os.path.exists("/srv/kubelet-restarts"):
        # The real one then ends with 0, too.
        os.write(1, os.read(output, 4))
        return 0
    while data := os.read(output, 65536):
        sys.stdout.buffer.write(data)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


if os.path.exists("/srv/api-down"):
    sys.exit("error: connection refused")
elif "api-resources" in sys.argv:
    sys.exit("error: this stand-in has only pods, claims and volumes")
elif "--" in sys.argv:
    sys.exit(run(sys.argv[sys.argv.index("--") + 1 :]))
print(json.dumps({"items": list(objects())}))
