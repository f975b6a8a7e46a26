// Shows and compares the JSON bodies of HTTP calls. It leaves out passwords, and the fields that
// change with each write to the cluster, such as etcd's `header`.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/text/json.h"

namespace kahuna::sim {

// The names of the fields that hold base64, separated by blanks.
inline constexpr std::string_view kEtcdEncoded = "key value range_end rangeEnd name keys";
inline constexpr std::string_view kV1Encoded = "value rawKey raw_key";

// "key=a value=1 lease=7"
std::string shown_json(const text::Json& json, std::string_view encoded);
// "if create_revision(a) == 0 then put key=a value=1 else range key=a"
std::string shown_etcd_txn(const text::Json& txn);
// "succeeded=false kvs=[...]". etcd leaves out a field that is false.
std::string shown_etcd_txn_reply(const text::Json& reply);
// A hash of all but the fields whose names are in `varying`.
uint64_t json_shape(const text::Json& json, std::string_view varying, uint64_t earlier);

}  // namespace kahuna::sim
