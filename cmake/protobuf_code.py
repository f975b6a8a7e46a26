"""protobuf_code.py KIND DESCRIPTORS OUT: writes C++ from the descriptor set that protoc has compiled.

KIND is a key of GENERATORS. The script needs only the standard library.
"""

import io
import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# Field numbers of google/protobuf/descriptor.proto. MEMBERS are fields, enum values or methods.
FILES, NAME, MEMBERS = 1, 1, 2
FILE_PACKAGE, FILE_MESSAGES, FILE_ENUMS, FILE_SERVICES, FILE_SOURCE_INFO = 2, 4, 5, 6, 9
NESTED_MESSAGES, NESTED_ENUMS, VALUE_NUMBER = 3, 4, 2
FIELD_NUMBER, FIELD_LABEL, FIELD_TYPE, FIELD_TYPE_NAME, FIELD_ONEOF = 3, 4, 5, 6, 9
METHOD_REQUEST, METHOD_RESPONSE, METHOD_STREAMS = 2, 3, 6
LOCATIONS, LOCATION_PATH, LOCATION_COMMENT = 1, 1, 3
LABEL_REPEATED = 3
SHAPE_TYPES = {3: "kSigned", 4: "kUnsigned", 8: "kBool", 9: "kText", 11: "kMessage", 12: "kBytes", 14: "kEnum"}


def varints(stream: io.BytesIO) -> Iterator[int]:
    value = shift = 0
    while byte := stream.read(1):
        value, shift = value | (byte[0] & 127) << shift, shift + 7
        if byte[0] < 128:
            yield value
            value = shift = 0


class Descriptor:
    def __init__(self, data: bytes) -> None:
        self.data, self.fields = data, defaultdict[int, list[Any]](list)
        numbers = varints(stream := io.BytesIO(data))
        for tag, value in zip(numbers, numbers):  # descriptors hold only varints and bytes
            self.fields[tag >> 3].append(stream.read(value) if tag & 7 else value)

    def number(self, field: int) -> int:
        return int(self.fields[field][0]) if self.fields[field] else 0

    def text(self, field: int) -> str:
        return b"".join(self.fields[field]).decode()

    def all(self, field: int) -> list["Descriptor"]:
        return [Descriptor(data) for data in self.fields[field]]


def literal(value: str | bytes) -> str:
    data = value.encode() if isinstance(value, str) else value
    return '"' + re.sub(rb"[^\w ./]", lambda byte: b"\\%03o" % byte[0][0], data).decode() + '"'


def types_in(holder: Descriptor, scope: str, is_file: bool = True) -> Iterator[tuple[str, Descriptor, bool]]:
    """Yields the dotted name of each message and enum, its descriptor, and whether it is an enum."""
    for enum in holder.all(FILE_ENUMS if is_file else NESTED_ENUMS):
        yield scope + enum.text(NAME), enum, True
    for message in holder.all(FILE_MESSAGES if is_file else NESTED_MESSAGES):
        yield scope + message.text(NAME), message, False
        yield from types_in(message, f"{scope}{message.text(NAME)}.", is_file=False)


def names(files: Descriptor) -> Iterator[str]:
    """The constants that schemas/README.md describes."""
    yield "#pragma once\n#include <cstdint>"
    for file in files.all(FILES):
        prefix = Path(file.text(NAME)).stem.removeprefix("kahuna_") if file.text(FILE_PACKAGE) else ""
        yield f"namespace kahuna::{prefix}pb {{"
        for name, declared, is_enum in types_in(file, ""):
            yield f"struct {name.removeprefix('Grpc').replace('.', '')} {{"
            for member in declared.all(MEMBERS):
                words = re.findall(r"[A-Z]+s?(?![a-z])|[A-Z]?[a-z0-9]+", member.text(NAME))
                number = member.number(VALUE_NUMBER if is_enum else FIELD_NUMBER)
                yield f"  static constexpr uint8_t k{''.join(map(str.capitalize, words))}{{{number}}};"
            yield "};"
        yield "}"


def shapes_in(file: Descriptor, scope: str) -> Iterator[str]:
    """The entries of gateway::Shapes. `scope` replaces the package in their names."""
    for name, declared, is_enum in types_in(file, scope):
        yield f'{{"{name}", {{'
        for place, member in enumerate(declared.all(MEMBERS)):
            if is_enum:
                assert member.number(VALUE_NUMBER) == place, f"the values of {name} must count from 0"
                yield f'  {{{place}, "{member.text(NAME)}", FieldShape::Type::kEnum}},'
                continue
            inner = member.text(FIELD_TYPE_NAME).replace(f".{file.text(FILE_PACKAGE)}.", scope)
            yield (
                f'  {{{member.number(FIELD_NUMBER)}, "{member.text(NAME)}", FieldShape::Type::{SHAPE_TYPES[member.number(FIELD_TYPE)]}, '
                f'"{inner}", {member.number(FIELD_LABEL) == LABEL_REPEATED:d}, {len(member.fields[FIELD_ONEOF])}}},'
            )
        yield "}},"


def etcd_shapes(files: Descriptor) -> Iterator[str]:
    yield '#include "kahuna/gateway/etcd/codec/shapes.h"\nnamespace kahuna::gateway::etcd {\nconst Shapes kShapes{'
    yield from shapes_in(files.all(FILES)[0], "")
    yield "};\nconst Shapes& shapes() { return kShapes; }\n}"


def v1_schema(files: Descriptor) -> Iterator[str]:
    file = files.all(FILES)[0]
    comments = {
        tuple(varints(io.BytesIO(b"".join(each.fields[LOCATION_PATH])))): literal(each.text(LOCATION_COMMENT))
        for each in file.all(FILE_SOURCE_INFO)[0].all(LOCATIONS)
    }
    yield '#include "kahuna/gateway/v1/message.h"\nnamespace kahuna::gateway::v1 {\nSchema::Schema() : shapes{'
    yield from shapes_in(file, "kahuna.v1.")
    yield "}, methods{"
    for i, service in enumerate(file.all(FILE_SERVICES)):
        for j, method in enumerate(service.all(MEMBERS)):
            yield (
                f'{{"/kahuna.v1.{service.text(NAME)}/{method.text(NAME)}", {{"{method.text(METHOD_REQUEST)[1:]}", '
                f'"{method.text(METHOD_RESPONSE)[1:]}", {method.number(METHOD_STREAMS)}, {comments[FILE_SERVICES, i, MEMBERS, j]}}}}},'
            )
    yield "}, comments{"
    highest = 0
    for i, message in enumerate(file.all(FILE_MESSAGES)):
        yield f'{{"kahuna.v1.{message.text(NAME)}", {comments[FILE_MESSAGES, i]}}},'
        for j, field in enumerate(message.all(MEMBERS)):
            highest = max(highest, field.number(FIELD_NUMBER))
            yield f'{{"kahuna.v1.{message.text(NAME)}.{field.text(NAME)}", {comments[FILE_MESSAGES, i, MEMBERS, j]}}},'
    yield f"}} {{}}\nstatic_assert({highest} <= grpc::Fields::kNumberMax);\n}}"


def descriptors(files: Descriptor) -> Iterator[str]:
    yield '#include "kahuna/gateway/grpc/descriptors.h"\nnamespace kahuna::gateway::grpc {'
    yield f"constexpr char kBytes[] = {literal(files.data)};\nconstexpr Symbol kSymbols[] = {{"
    for file in files.all(FILES):
        scope = f"{file.text(FILE_PACKAGE)}.".lstrip(".")
        symbols = [("kFile", file.text(NAME)), *(("kType", name) for name, _, _ in types_in(file, scope))]
        for service in file.all(FILE_SERVICES):
            symbols.append(("kService", scope + service.text(NAME)))
            symbols += [
                ("kMethod", f"{scope}{service.text(NAME)}.{method.text(NAME)}") for method in service.all(MEMBERS)
            ]
        for kind, name in symbols:
            yield f'  {{Symbol::Kind::{kind}, "{name}", {{kBytes + {files.data.index(file.data)}, {len(file.data)}}}}},'
    yield "};\nstd::string_view descriptor_set() { return {kBytes, sizeof kBytes - 1}; }"
    yield "std::span<const Symbol> symbols() { return kSymbols; }\n}"


GENERATORS = {each.__name__: each for each in (names, etcd_shapes, v1_schema, descriptors)}

if __name__ == "__main__":
    lines = GENERATORS[sys.argv[1]](Descriptor(Path(sys.argv[2]).read_bytes()))
    Path(sys.argv[3]).write_text("\n".join(["// cmake/protobuf_code.py writes this file.", *lines, ""]))
