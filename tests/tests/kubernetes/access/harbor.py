"""A stand-in for Harbor: TLS, a token service, and the project `hub`.

Arguments: ADDRESS PORT UPSTREAM LOGIN. It reads harbor.pem and harbor.key.
"""

import base64
import http.client
import http.server
import ssl
import sys

ADDRESS, PORT, UPSTREAM, LOGIN = sys.argv[1:]
BASIC = f"Basic {base64.b64encode(LOGIN.encode()).decode()}"
CHALLENGE = f'Bearer realm="https://{ADDRESS}:{PORT}/token",service="harbor"'


class Handler(http.server.BaseHTTPRequestHandler):
    """Like Docker Hub, it accepts the login only at its token service."""

    def reply(self, status: int, headers: dict[str, str], body: bytes = b"") -> None:
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        given = self.headers["Authorization"]
        if self.path.startswith("/token") and given == BASIC:
            self.reply(200, {}, b'{"token": "granted"}')
        elif given != "Bearer granted":
            self.reply(401, {"WWW-Authenticate": CHALLENGE})
        elif not self.path.startswith("/v2/hub/"):
            self.reply(404, {})
        else:
            upstream = http.client.HTTPConnection(UPSTREAM, timeout=30)
            path = self.path.replace("/hub/", "/", 1)
            upstream.request(self.command, path, headers=dict(self.headers))
            answer = upstream.getresponse()
            self.reply(answer.status, dict(answer.headers), answer.read())

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(404, {})


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("harbor.pem", "harbor.key")
server = http.server.ThreadingHTTPServer((ADDRESS, int(PORT)), Handler)
server.socket = context.wrap_socket(
    server.socket, server_side=True, do_handshake_on_connect=False
)
sys.stderr.write("listening\n")
server.serve_forever()
