#!/usr/bin/env python3
"""Backups to buckets that have rules, move, throttle, lose data and drop connections."""

import base64
import dataclasses
import json
import os
import pathlib
import random
import ssl
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from backup.mock_s3 import Reply, Request, Server, element, error, etag
from backup.with_bucket import TARGET, WithBucket, start_node
from harness import run, until


class SmallBackups(WithBucket):
    def test_odd_prefixes_are_listed_in_pages_on_one_connection(self) -> None:
        self.bucket.page_size = 1
        for prefix in "a b+c&d=é%20<'\">?#/~", "a/../b/.", "":
            for _ in range(3):
                self.server.seen.clear()
                self.backup(target=f"s3://b/{prefix}")
            self.assertEqual(len({each.client_port for each in self.server.seen}), 1)
            self.assertEqual([key.rpartition("/")[0] for key in self.bucket.objects].count(prefix), 3)
            self.assert_holds(3, f"s3://b/{prefix}")

    def test_a_broken_listing_is_no_empty_one(self) -> None:
        for body, reason in (
            (element("ListBucketResult", IsTruncated="true"), "do not advance"),
            (element("ListBucketResult", IsTruncated="true", NextContinuationToken="same"), "do not advance"),
            (b"<!doctype html><html>Sign in", "not that of S3"),
        ):
            self.bucket.fault = lambda _, body=body: Reply(body=body)  # type: ignore[misc]
            self.refused(reason, "list")

    def test_throttled_and_cut_responses_are_repeated(self) -> None:
        self.backup()
        replies = [
            error(503, "SlowDown"),
            Reply(429, headers={"Retry-After": "1"}),
            Reply(body=b"<ListBucketResult>", has_length=False),
        ]
        self.bucket.fault = lambda _: replies.pop() if replies else None
        self.assert_holds(1)

    def test_the_region_and_the_clock_are_corrected_once(self) -> None:
        self.bucket.region, self.bucket.ahead_s = "eu-west-1", -7200
        self.backup()
        self.assertEqual([each.method for each in self.server.seen].count("PUT"), 1)
        self.assert_holds(1)

    def test_redirects_are_followed_but_not_forever(self) -> None:
        front = self.enterContext(
            Server(lambda request: Reply(307, headers={"Location": self.server.url + request.target}))
        )
        os.environ["AWS_ENDPOINT_URL"] = front.url
        self.backup()
        front.respond = lambda _: error(301, "PermanentRedirect", Endpoint=self.server.url.removeprefix("http://"))
        self.assert_holds(1)
        front.respond = lambda request: Reply(307, headers={"Location": request.target})
        self.refused("307.*AWS_ENDPOINT_URL")

    def test_https_is_verified_and_never_left(self) -> None:
        key, certificate = self.cluster.directory / "s3.key", self.cluster.directory / "s3.crt"
        run(
            *"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -addext subjectAltName=IP:127.0.0.1".split(),
            "-keyout",
            key,
            "-out",
            certificate,
        )
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        secure = self.enterContext(Server(self.bucket, tls))
        os.environ["AWS_ENDPOINT_URL"] = secure.url
        self.refused("AWS_CA_BUNDLE")
        os.environ["AWS_CA_BUNDLE"] = str(certificate)
        self.backup()
        self.assertEqual(len({each.client_port for each in secure.seen}), 1)
        secure.respond = lambda request: Reply(307, headers={"Location": self.server.url + request.target})
        self.refused("not encrypted")
        self.assertEqual(self.server.seen, [])

    def test_an_archived_object_hinders_only_its_chain(self) -> None:
        self.backup()
        [old] = self.bucket.objects
        self.bucket.fault = lambda request: error(403, "InvalidObjectState") if request.key == old else None
        self.assertIn("full", self.backup())
        run(self.cluster.program, "restore", TARGET, "--data", self.cluster.directory / "restored")
        self.refused("archived.*restore-object", "check", target=f"s3://b/{old}")

    def test_an_object_that_shows_late_counts(self) -> None:
        replies = [error(404, "NoSuchKey")] * 2
        self.bucket.fault = lambda request: replies.pop() if request.reads and replies else None
        self.backup()
        self.assertEqual(replies, [])

    def test_a_lost_or_changed_object_does_not_count(self) -> None:
        def store_wrongly(request: Request) -> Reply | None:
            if request.method != "PUT":
                return error(403, "AccessDenied") if request.reads and "unreadable" in request.key else None
            body, change = request.body, request.key.partition("/")[0]
            if change != "lost":
                self.bucket.objects[request.key] = {"longer": body + b"x", "flipped": b"x" + body[1:]}.get(
                    change, body[:-1]
                )
            return Reply(headers={"ETag": etag(self.bucket.objects[request.key] if change == "flipped" else body)})

        self.bucket.fault = store_wrongly
        self.cluster.run("put", "longer-than-the-tail", random.Random(1).randbytes(4000).hex(), "--timeout=60")
        for prefix in "lost", "shorter", "longer", "flipped", "shorter-unreadable":
            self.refused(
                "does not have it" if prefix == "lost" else "has stored other bytes", target=f"s3://b/{prefix}"
            )
            self.assertEqual(self.bucket.objects, {})

    def test_write_only_credentials_rely_on_the_etag(self) -> None:
        def respond(request: Request) -> Reply | None:
            if request.method != "PUT":
                return None if may_read else error(403, "AccessDenied")
            return Reply(headers=self.bucket.serve(request).headers | headers)

        headers: dict[str, str] = {}
        self.bucket.fault, may_read = respond, False
        self.backup("--full")
        headers["ETag"] = etag(b"other")
        self.refused("ETag does not confirm", "--full")
        may_read = True
        self.backup("--full")
        headers["x-amz-server-side-encryption"], may_read = "aws:kms", False
        self.backup("--full")

    def test_a_schedule_aborts_the_unfinished_uploads_of_its_cluster(self) -> None:
        self.cluster = start_node()
        self.addCleanup(self.cluster.kill)
        self.backup()
        [key] = self.bucket.objects
        self.bucket.page_size, self.bucket.uploads = 1, {"1": ("p/foreign.backup", {}), "2": (key, {}), "3": (key, {})}
        self.backup("schedule", "--every=1h", "--keep=5")
        until("there is a second backup", lambda: len(self.bucket.objects) == 2)
        self.assertEqual(list(self.bucket.uploads), ["1"])


class MultipartBackups(WithBucket):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        rows = [
            {"key": str(i), "value_base64": base64.b64encode(random.Random(i).randbytes(1 << 17)).decode()}
            for i in range(66)
        ]
        cls.cluster.run("import", "-", "--timeout=60", input="\n".join(map(json.dumps, rows)))

    def test_a_completion_is_repeated_until_the_object_exists(self) -> None:
        replies = [error(200, "InternalError"), Reply(body=b'<?xml version="1.0"?>\n  ', has_length=False), Reply()]

        def respond(request: Request) -> Reply | None:
            if not request.completes or not self.bucket.uploads:
                return None
            return replies.pop() if replies else dataclasses.replace(self.bucket.serve(request), cut_at=5)

        self.bucket.fault = respond
        self.backup()
        self.assertEqual(sum(each.completes for each in self.server.seen), 5)
        self.assertEqual(len(next(each.body for each in self.server.seen if each.method == "PUT")), 8 << 20)
        self.assert_holds(1)

    def test_a_failed_completion_leaves_nothing(self) -> None:
        replies = [
            error(404, "NoSuchUpload"),
            error(200, "InvalidPart"),
            Reply(body=element("CompleteMultipartUploadResult", ETag="1")),
        ]
        self.bucket.fault = lambda request: replies.pop(0) if request.completes else None
        for reason in "NoSuchUpload", "InvalidPart", "does not have it":
            self.refused(reason)
            self.assertEqual((self.bucket.objects, self.bucket.uploads), ({}, {}))

    def test_a_policy_gets_its_headers_on_new_objects_only(self) -> None:
        demanded = {
            "x-amz-server-side-encryption": "aws:kms",
            "x-amz-server-side-encryption-aws-kms-key-id": "alias/a",
            "x-amz-acl": "bucket-owner-full-control",
        }

        def respond(request: Request) -> Reply | None:
            creates = request.method != "GET" and "uploadId" not in request.query
            return None if creates == (demanded.items() <= request.headers.items()) else error(403, "AccessDenied")

        self.bucket.fault = respond
        self.refused("may also demand KAHUNA_S3_SSE")
        os.environ.update(KAHUNA_S3_SSE_KMS_KEY_ID="alias/a", KAHUNA_S3_ACL="bucket-owner-full-control")
        self.backup()
        self.backup()
        self.assert_holds(2)

    def test_a_download_continues_where_it_was_dropped(self) -> None:
        self.backup()
        self.bucket.fault = lambda request: dataclasses.replace(
            self.bucket.serve(request), cut_at=300_001, has_length=len(self.server.seen) % 2 == 0
        )
        self.assert_holds(1)

    def test_a_server_may_ignore_ranges(self) -> None:
        self.bucket.fault = lambda request: Reply(body=self.bucket.objects[request.key]) if request.reads else None
        self.backup()
        self.assert_holds(1)


if __name__ == "__main__":
    unittest.main()
