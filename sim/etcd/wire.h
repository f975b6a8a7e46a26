// Encodes requests and decodes replies in the JSON of etcd's gateway.
#pragma once

#include "sim/etcd/transcript.h"

namespace kahuna::sim::etcd {

std::string_view path_of(const Request& request);  // below /v3/
std::string body_of(const Request& request);
std::string body_of(const Watch& watch);
// For people: with text in place of base64.
std::string readable_body_of(const Request& request);
std::string readable_body_of(const Watch& watch);

Answer answer_in(std::string_view body, const Request& request);
// None: the line ends the watch for another reason than a compaction.
std::optional<Notice> notice_in(std::string_view line);

}  // namespace kahuna::sim::etcd
