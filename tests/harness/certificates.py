"""Makes keys and certificates with openssl."""

from pathlib import Path

from .process import run

NEW_KEY = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"
FOR_LOOPBACK = "-addext", "subjectAltName=IP:127.0.0.1"


def make_certificate(certificate: Path | str, key: Path | str, subject: str, *options: object) -> None:
    """`options` are those of `openssl req`. Without -CA the certificate signs itself."""
    run("openssl", "req", "-x509", *NEW_KEY, "-subj", subject, "-keyout", key, "-out", certificate, *options)
