"""Servers that send raw bytes, with or without TLS, and their certificates."""

import contextlib
import datetime
import socket
import ssl
import threading

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def certificate(folder, name, signer=None, host="localhost", days=(-1, 1)):
    """Writes a certificate and its key. Without a signer, it is a CA certificate. Returns the path, key and name."""
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
    _, signing_key, issuer = signer or (None, key, subject)
    start, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=day) for day in days)
    builder = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number(), start, end)
    alternative = x509.DNSName(host) if isinstance(host, str) else x509.IPAddress(host)
    builder = builder.add_extension(x509.SubjectAlternativeName([alternative]), False)
    builder = builder.add_extension(x509.BasicConstraints(signer is None, None), True)
    pem, path = serialization.Encoding.PEM, folder / f"{name}.pem"
    path.write_bytes(builder.sign(signing_key, hashes.SHA256()).public_bytes(pem))
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    path.with_suffix(".key").write_bytes(private)
    return path, key, subject


def response(body, status="200 OK", headers=""):
    return f"HTTP/1.1 {status}\r\n{headers}Content-Length: {len(body)}\r\nConnection: close\r\n\r\n".encode() + body


def serve(reply, tls=None, holds=False):
    """Starts a server that sends `reply`, or its result for the server's URL. Returns the URL."""
    listener = socket.create_server(("127.0.0.1", 0))
    url = f"{'https' if tls else 'http'}://localhost:{listener.getsockname()[1]}"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    if tls:
        context.load_cert_chain(tls[0], tls[0].with_suffix(".key"))

    def exchange(plain):
        with contextlib.suppress(OSError), context.wrap_socket(plain, server_side=True) if tls else plain as stream:
            stream.recv(65536)
            stream.sendall(reply(url) if callable(reply) else reply)
            if not holds and not tls:
                stream.shutdown(socket.SHUT_WR)
            while stream.recv(65536):
                pass

    def accept():
        while True:
            threading.Thread(target=exchange, args=(listener.accept()[0],), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return url
