#!/usr/bin/env python3
"""Temporary credentials come from mocks on loopback. A network namespace keeps real metadata services out of reach."""

import json
import os
import pathlib
import sys
import unittest
from urllib.parse import parse_qsl

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from backup.mock_s3 import Reply, Request, Server, element, error, iso_date
from backup.with_bucket import WithBucket, start_node
from harness import run, until
from operations.servers import PROGRAM

ROLE = "arn:aws:iam::123456789012:role/backups"
ROLES_PATH = "/latest/meta-data/iam/security-credentials/"


class Credentials(WithBucket):
    def setUp(self) -> None:
        super().setUp()
        self.issuer = self.enterContext(Server(lambda _: Reply(404)))
        self.issued, self.life_s = 0, 3600
        self.token_file = self.cluster.directory / "token"
        self.rotate("secret+first=")
        del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        os.environ.update(AWS_ENDPOINT_URL_STS=self.issuer.url, AWS_EC2_METADATA_SERVICE_ENDPOINT=self.issuer.url + "/")

    def rotate(self, token: str) -> None:
        self.token = token
        self.token_file.write_text(token + "\n")

    def issue(self, token_name: str = "Token") -> dict[str, str]:
        self.issued += 1
        key_id, secret, token = (f"{name}{self.issued}" for name in ("id", "secret/", "secret+session="))
        self.bucket.credentials[key_id] = secret, token
        return {
            "AccessKeyId": key_id,
            "SecretAccessKey": secret,
            token_name: token,
            "Expiration": iso_date(self.life_s),
        }

    def sts(self, request: Request) -> Reply:
        form = dict(parse_qsl(request.body.decode()))
        if form != {
            "Action": "AssumeRoleWithWebIdentity",
            "Version": "2011-06-15",
            "RoleArn": ROLE,
            "RoleSessionName": "kahuna",
            "WebIdentityToken": self.token,
        }:
            return Reply(
                400, element("ErrorResponse", error(400, "InvalidIdentityToken", Message=(form, request.body)).body)
            )
        result = element("AssumeRoleWithWebIdentityResult", element("Credentials", **self.issue("SessionToken")))
        return Reply(body=element("AssumeRoleWithWebIdentityResponse", result))

    def container(self, request: Request) -> Reply:
        is_allowed = (request.target, request.headers.get("authorization")) == ("/v1?id=1", self.token)
        return Reply(body=json.dumps(self.issue()).encode()) if is_allowed else Reply(401)

    def metadata(self, request: Request) -> Reply:
        if (request.method, request.path) == (
            "PUT",
            "/latest/api/token",
        ) and "x-aws-ec2-metadata-token-ttl-seconds" in request.headers:
            return Reply(body=self.token.encode())
        if request.headers.get("x-aws-ec2-metadata-token") != self.token:
            return Reply(401)
        if request.path == ROLES_PATH:
            return Reply(body=b"backups\n")
        return Reply(body=json.dumps(self.issue()).encode()) if request.path == ROLES_PATH + "backups" else Reply(404)

    def use_web_identity(self) -> None:
        self.issuer.respond = self.sts
        os.environ.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(self.token_file), AWS_ROLE_ARN=ROLE)

    def use_container(self) -> None:
        self.issuer.respond = self.container
        os.environ.update(
            AWS_CONTAINER_CREDENTIALS_FULL_URI=self.issuer.url + "/v1?id=1",
            AWS_CONTAINER_AUTHORIZATION_TOKEN=self.token,
        )

    def revoke_after_first_put(self, request: Request) -> None:
        if request.method == "PUT" and self.issued == 1:
            self.rotate("secret+second=")
            self.bucket.credentials.clear()

    def assert_renews(self) -> None:
        self.bucket.fault = self.revoke_after_first_put
        self.backup()
        self.assertEqual(self.issued, 2)

    def test_a_schedule_renews_its_web_identity(self) -> None:
        self.use_web_identity()
        self.bucket.fault = self.revoke_after_first_put
        self.cluster = start_node()
        self.addCleanup(self.cluster.kill)
        self.backup("schedule", "--every=1s", "--keep=100")
        until("there are two backups", lambda: len(self.bucket.objects) >= 2)
        self.assertEqual(self.issued, 2)
        self.assertNotRegex(self.cluster.nodes[0].log(), "secret[+/]")

    def test_a_container_reads_its_token_file_again(self) -> None:
        self.use_container()
        os.environ["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = str(self.token_file)
        self.assert_renews()

    def test_the_instance_role_is_used_only_on_request(self) -> None:
        self.issuer.respond = self.metadata
        self.refused("KAHUNA_S3_INSTANCE_ROLE=true")
        self.assertEqual(self.issuer.seen, [])
        os.environ["KAHUNA_S3_INSTANCE_ROLE"] = "true"
        self.assert_renews()

    def test_the_expiration_causes_a_renewal_without_a_refusal(self) -> None:
        self.use_container()
        self.life_s = -60
        self.backup()
        self.assertEqual(self.issued, len(self.server.seen))

    def test_an_outage_of_the_issuer_is_outlasted(self) -> None:
        self.use_web_identity()
        self.issuer.respond = lambda request: Reply(503) if len(self.issuer.seen) < 3 else self.sts(request)
        self.backup()
        self.assertEqual(self.issued, 1)

    def test_only_s3_is_reached_through_the_proxy(self) -> None:
        self.use_container()
        os.environ["http_proxy"] = self.enterContext(Server(lambda _: error(403, "FromProxy"))).url
        self.refused("S3 answers .* FromProxy")
        self.assertEqual(self.issued, 1)

    def test_errors_name_the_cause_and_no_secret(self) -> None:
        self.use_container()
        self.bucket.fault = lambda request: error(400, "ExpiredToken", Message=request.headers["x-amz-security-token"])
        self.refused("ExpiredToken")
        self.token = "another"
        self.refused("container endpoint.*401")
        self.issuer.respond = lambda _: Reply(body=b'{"SecretAccessKey": "secret"')
        self.refused("holds no credentials")
        self.use_web_identity()
        self.refused("InvalidIdentityToken.*trust policy")
        self.rotate("secret\nsecret")
        self.refused("AWS_WEB_IDENTITY_TOKEN_FILE must hold a token on one line")
        self.token_file.unlink()
        self.refused("AWS_WEB_IDENTITY_TOKEN_FILE: No such file")


def main() -> None:
    if sys.argv[1:2] == ["--in-namespace"]:
        unittest.main(argv=[__file__, *sys.argv[2:]])
    for flags in "-n", "-rn":
        isolated = ["unshare", flags, "sh", "-c", 'PATH=$PATH:/usr/sbin ip link set lo up && exec "$@"', "-"]
        if run(*isolated, "true", check=False).returncode == 0:
            os.execvp("unshare", [*isolated, sys.executable, __file__, PROGRAM, "--in-namespace", *sys.argv[1:]])
    print("cannot make a network namespace")
    sys.exit(77)


if __name__ == "__main__":
    main()
