"""The surroundings of an installation: a network without a route out, certificates, and a real S3 server."""

import contextlib
import ctypes
import os
import shlex
import sys
import unittest.mock
from collections.abc import Iterator
from pathlib import Path

from harness import accepts, reserve_port, run, until
from platforms.roots import SOURCE

# The modules of tests/operations take the program from the command line. SeaweedFS is installed into its build folder.
with unittest.mock.patch.object(sys, "argv", ["", str(SOURCE / "build/release/bin/kahuna")]):
    from operations import seaweed

BUCKET = f"s3://{seaweed.BUCKET}"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": seaweed.KEY_ID, "AWS_SECRET_ACCESS_KEY": seaweed.SECRET}
CLONE_NEWNET = 0x40000000


def weed_program() -> str:
    if weed := seaweed.find_weed():
        return weed
    sys.exit(
        "platforms: the checks need SeaweedFS: put its program weed on PATH, or install micromamba, which fetches it"
    )


@contextlib.contextmanager
def private_network() -> Iterator[None]:
    """This thread and its new children have only loopback, so the default ports are free."""

    def check(status: int) -> None:
        if status != 0:
            raise OSError(f"cannot change the network namespace: {os.strerror(ctypes.get_errno())}")

    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as original:
        check(libc.unshare(CLONE_NEWNET))
        try:
            run("ip", "link", "set", "lo", "up")
            yield
        finally:
            check(libc.setns(original.fileno(), CLONE_NEWNET))


def issue_certificates(folder: Path) -> None:
    """Writes NAME.pem and NAME.key for ca, n1 and s3, as docs/guides/security.md does."""

    def issue(name: str, options: str) -> None:
        run(
            *f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout {name}.key -out {name}.pem {options}".split(),
            cwd=folder,
        )

    issue("ca", "-subj /CN=kahuna-ca -addext keyUsage=critical,keyCertSign,cRLSign")
    signed = (
        "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,DNS:localhost"
    )
    issue("n1", f"-subj /OU=kahuna-node/CN=n1 {signed}")
    issue("s3", f"-subj /CN=s3 {signed}")


@contextlib.contextmanager
def s3_server(weed: str, folder: Path) -> Iterator[tuple[str, str]]:
    """Yields the URLs without TLS and with it. `folder` has the certificates."""
    tls_port, with_tls = reserve_port(), folder / "weed"
    flags = [f"-s3.port.https={tls_port}", f"-s3.cert.file={folder}/s3.pem", f"-s3.key.file={folder}/s3.key"]
    with_tls.write_text(f'#!/bin/sh\nexec {shlex.quote(weed)} "$@" {shlex.join(flags)}\n')
    with_tls.chmod(0o755)
    with seaweed.seaweed(str(with_tls), folder / "objects") as port:
        until("SeaweedFS serves https", lambda: accepts(tls_port))
        yield f"http://127.0.0.1:{port}", f"https://localhost:{tls_port}"
