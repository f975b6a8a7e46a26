#!/usr/bin/env python3
"""Calls a node by gRPC with nothing but what the node says about its services.

    reflection.py KAHUNA FOLDER [FIRST_PORT]

KAHUNA is the program. The gRPC packages are installed into FOLDER; ends with 77 when that fails.
"""

import pathlib
import sys
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import TIMEOUT_S, Cluster, until
from harness.packages import Missing, python_packages

PACKAGES = "grpcio==1.86.1", "grpcio-reflection==1.86.1", "grpcio-health-checking==1.86.1", "protobuf==7.37.1"
try:
    sys.path.insert(0, str(python_packages(pathlib.Path(sys.argv[2]), *PACKAGES)))
except Missing as why:
    print(f"grpcio is missing: {why}")
    sys.exit(77)

import grpc  # noqa: E402
from google.protobuf import json_format, message_factory  # noqa: E402
from google.protobuf.descriptor_pool import DescriptorPool  # noqa: E402
from grpc_health.v1 import health_pb2, health_pb2_grpc  # noqa: E402
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase  # noqa: E402


class Services:
    def __init__(self, channel: grpc.Channel) -> None:
        self.channel = channel
        self.database = ProtoReflectionDescriptorDatabase(channel)
        self.pool = DescriptorPool(self.database)

    def call(self, service: str, method: str, request: dict[str, Any]) -> dict[str, Any]:
        described = self.pool.FindServiceByName(service).FindMethodByName(method)
        message = json_format.ParseDict(request, message_factory.GetMessageClass(described.input_type)())
        run = self.channel.unary_unary(
            f"/{service}/{method}",
            request_serializer=lambda sent: sent.SerializeToString(),
            response_deserializer=message_factory.GetMessageClass(described.output_type).FromString,
        )
        return json_format.MessageToDict(run(message, timeout=20), preserving_proto_field_name=True)


def check(channel: grpc.Channel) -> None:
    services = Services(channel)
    names = set(services.database.get_services())
    assert names >= {"KeyValuer", "Locker", "Sequencer", "Cluster", "grpc.health.v1.Health"}, names
    for name in names:  # all of them in one pool
        assert services.pool.FindServiceByName(name).methods

    key = {"Key": "python", "Durability": "PERSISTENT"}
    reply = services.call("KeyValuer", "TrySetKeyValue", {**key, "Value": "aGVsbG8="})
    assert "Type" not in reply, reply
    reply = services.call("KeyValuer", "TryGetKeyValue", {**key, "Revision": "-1"})
    assert reply["Type"] == "TYPE_GOT" and reply["Value"] == "aGVsbG8=", reply
    reply = services.call("Locker", "TryLock", {"Resource": "python", "Owner": "QQ==", "ExpiresMs": 5000})
    assert reply == {}, reply
    members = services.call("Cluster", "GetMembership", {})
    assert members["Initialized"] and len(members["Members"]) == 1, members

    watch = health_pb2_grpc.HealthStub(channel).Watch(health_pb2.HealthCheckRequest())
    assert next(watch).status == health_pb2.HealthCheckResponse.SERVING
    watch.cancel()


def main() -> None:
    first = int(sys.argv[3]) if len(sys.argv) > 3 else 0
    with (
        Cluster(sys.argv[1], 1, protocols=["http"], first_port=first) as cluster,
        grpc.insecure_channel(cluster.endpoints("http")) as channel,
    ):
        health, request = health_pb2_grpc.HealthStub(channel), health_pb2.HealthCheckRequest()
        until(
            "the node serves",
            lambda: health.Check(request, timeout=TIMEOUT_S).status == health_pb2.HealthCheckResponse.SERVING,
        )
        check(channel)
    print("the services are as they describe themselves")


if __name__ == "__main__":
    main()
