"""A platform on loopback that signs tokens: its metadata, its keys, and the endpoint of GitHub for tokens of jobs."""

import http.server
import json
import threading
import time
import uuid
from urllib.parse import parse_qs, urlparse

import jwt
from cryptography.hazmat.primitives.asymmetric import ec


class Platform:
    """An issuer with one ES256 key. `claims` are those of the next token for a job. `/moved` redirects to the keys."""

    def __init__(self):
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.claims = {"sub": "job"}
        platform = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                url = urlparse(self.path)
                body = json.dumps(platform.answer(url.path, parse_qs(url.query))).encode()
                self.send_response(302 if url.path == "/moved" else 200)
                self.send_header("Location", "/keys")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.do_GET()

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def answer(self, path, query):
        match path:
            case "/.well-known/openid-configuration":
                return {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}
            case "/keys":
                key = jwt.algorithms.ECAlgorithm.to_jwk(self.key.public_key(), as_dict=True)
                return {"keys": [{**key, "kid": "1", "use": "sig"}]}
            case "/job":
                return {"value": self.sign(query["audience"][0])}

    def sign(self, audience, typ="JWT", **claims):
        """Returns a token for `audience` with the claims of a job, unless others are given."""
        now = int(time.time())
        times = {"iat": now, "exp": now + 300, "jti": str(uuid.uuid4())}
        claims = {"iss": self.url, "aud": audience, **times, **(claims or self.claims)}
        return jwt.encode(claims, self.key, algorithm="ES256", headers={"kid": "1", "typ": typ})
