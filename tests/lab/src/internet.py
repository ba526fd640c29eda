"""A stand-in for public package repositories. Arguments: ADDRESS BASE FOLDER..."""

import http.server
import os
import re
import ssl
import sys

ADDRESS, BASE, *FOLDERS = sys.argv[1:]
# The paths of Aliyun's mirrors, and those of their origins.
MIRRORED = {
    "/kubernetes-new/core/stable/": "/core:/stable:/",
    "/docker-ce/": "/",
}


class Handler(http.server.SimpleHTTPRequestHandler):
    """Serves each file from the first folder that has it."""

    protocol_version = "HTTP/1.1"

    def translate_path(self, path: str) -> str:
        if self.headers["Host"] == "mirrors.aliyun.com":
            start = next((it for it in MIRRORED if path.startswith(it)), None)
            path = path.replace(start, MIRRORED[start], 1) if start else "/none"
        # As upstream, all folders have the same key, also those of versions that the lab lacks.
        path = re.sub(r"/v1\.3[5-7](?=/.*\.key$)", "/v1.34", path)
        found = ""
        for self.directory in FOLDERS:
            found = super().translate_path(path)
            if os.path.exists(found):
                break
        return found


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(
    f"{BASE}/usr/local/share/ca-certificates/lab.crt", f"{BASE}/srv/internet.key"
)
server = http.server.ThreadingHTTPServer((ADDRESS, 443), Handler)
server.socket = context.wrap_socket(
    server.socket, server_side=True, do_handshake_on_connect=False
)
server.serve_forever()
