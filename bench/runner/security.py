"""Turns TLS on for a cluster that has not started."""

from harness import Cluster, run

from .options import require


def with_tls(cluster: Cluster) -> None:
    require("openssl", "apt install openssl")
    place, new = cluster.directory, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc"
    run(*f"{new} -subj /CN=ca -keyout ca.key -out ca.pem".split(), cwd=place)
    cluster.client_flags += ["--tls-ca", place / "ca.pem"]
    for node in cluster.nodes:
        run(
            *f"""{new} -subj /OU=kahuna-node/CN={node.name} -keyout {node.name}.key -out {node.name}.pem -CA ca.pem -CAkey ca.key
                 -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1""".split(),
            cwd=place,
        )
        node.flags += [
            "--tls-ca",
            place / "ca.pem",
            "--tls-cert",
            place / f"{node.name}.pem",
            "--tls-key",
            place / f"{node.name}.key",
        ]
