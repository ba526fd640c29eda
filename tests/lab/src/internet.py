"""A stand-in for public package repositories, and for the hosts that a test has published.

Arguments: ADDRESS BASE PUBLISHED FOLDER...
"""

import http.server
import io
import os
import re
import ssl
import sys
from typing import BinaryIO

ADDRESS, BASE, PUBLISHED, *FOLDERS = sys.argv[1:]
KEY = f"{BASE}/srv/internet.key"
# The paths of Aliyun's mirrors, and those of their origins.
MIRRORED = {
    "/kubernetes-new/core/stable/": "/core:/stable:/",
    "/docker-ce/": "/",
}


class Handler(http.server.SimpleHTTPRequestHandler):
    """Serves each file from the first folder that has it."""

    protocol_version = "HTTP/1.1"

    def is_published(self) -> bool:
        return os.path.isdir(f"{PUBLISHED}/{self.headers['Host']}")

    def send_head(self) -> io.BytesIO | BinaryIO | None:
        if self.is_published():
            os.write(1, f"https://{self.headers['Host']}{self.path}\n".encode())
        redirect = self.translate_path(self.path) + ".redirect"
        if not os.path.exists(redirect):
            return super().send_head()
        self.send_response(302)
        with open(redirect) as file:
            self.send_header("Location", file.read())
        self.send_header("Content-Length", "0")
        self.end_headers()
        return None

    def translate_path(self, path: str) -> str:
        if self.is_published():
            self.directory = f"{PUBLISHED}/{self.headers['Host']}"
            return super().translate_path(path)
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


def with_certificate(file: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(file, KEY)
    return context


def choose_certificate(
    connection: ssl.SSLSocket | ssl.SSLObject, host: str | None, _context: object
) -> None:
    if os.path.exists(f"{PUBLISHED}/{host}.crt"):
        connection.context = with_certificate(f"{PUBLISHED}/{host}.crt")


context = with_certificate(f"{BASE}/usr/local/share/ca-certificates/lab.crt")
context.sni_callback = choose_certificate
server = http.server.ThreadingHTTPServer((ADDRESS, 443), Handler)
server.socket = context.wrap_socket(
    server.socket, server_side=True, do_handshake_on_connect=False
)
server.serve_forever()
