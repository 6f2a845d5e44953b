"""An endpoint for webhooks."""

import contextlib
import http.server
import queue
import ssl
import threading


@contextlib.contextmanager
def serving(certificate=None):
    """Starts a server on loopback that puts the messages it accepts into the queue `arrived`.

    To reject messages, set its `reject` to a function from a request's path to a status, headers and body, or None.
    """

    class Receiver(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["content-length"]))
            status, headers, reply = server.reject(self.path) or (204, {}, "")
            if status == 204:
                server.arrived.put((dict(self.headers), body))
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(reply.encode())

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
    server.arrived, server.reject = queue.Queue(), lambda _: None
    # Failed TLS handshakes are expected.
    server.handle_error = lambda *_: None
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, certificate.with_suffix(".key"))
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    try:
        yield server
    finally:
        server.shutdown()
