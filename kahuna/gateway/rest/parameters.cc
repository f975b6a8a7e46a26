#include "kahuna/gateway/rest/parameters.h"

#include <algorithm>
#include <vector>

namespace kahuna::gateway::rest {
namespace {

using Names = std::vector<std::string_view>;

std::unexpected<Error> bad_request(std::string why) {
  return fail(ErrorCode::kInvalid, std::move(why));
}

Result<> read_switch(http::Query& query, const std::string& name) {
  const auto found = query.find(name);
  if (found == query.end()) return {};
  std::string value = found->second;
  for (char& c : value) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  if (value == "false" || value == "0" || value == "no" || value == "off")
    query.erase(found);
  else if (!value.empty() && value != "true" && value != "1" && value != "yes" && value != "on")
    return bad_request("'" + name + "' must be true or false, or stand without a value");
  return {};
}

Names parameters_for(const KeysRequest& request) {
  const std::string& method = request.head.method;
  if (method == "PUT") return {"ttl", "ephemeral"};
  if (method == "DELETE") return {"ephemeral"};
  if (request.query.contains("watch"))
    return request.key.empty() ? Names{"watch", "prefix"} : Names{"watch"};
  return request.key.empty() ? Names{"prefix", "limit", "ephemeral", "stored_form"}
                             : Names{"revision", "ephemeral", "stored_form"};
}

Result<> check_write_headers(const http::Head& head) {
  if (header_of(head, "content-range"))
    return bad_request("Content-Range is not supported: send the whole value");
  if (header_of(head, "if-unmodified-since") && !header_of(head, "if-match"))
    return bad_request("keys have no date for If-Unmodified-Since; send the ETag as If-Match");
  return {};
}

}  // namespace

Result<> check_parameters(KeysRequest& request) {
  const std::string& method = request.head.method;
  const bool writes = (method == "PUT" || method == "DELETE") && !request.key.empty();
  if (!writes && method != "GET" && method != "HEAD") return {};  // it gets a 405
  for (const char* name : {"ephemeral", "watch", "stored_form"})
    RETURN_IF_ERROR(read_switch(request.query, name));
  const Names known = parameters_for(request);
  for (const auto& [name, value] : request.query) {
    // Libraries for browsers add "_" to get past caches.
    if (name == "_" || std::ranges::find(known, name) != known.end()) continue;
    std::string text = "this request takes no parameter '" + name + "', only";
    for (const std::string_view each : known) (text += each == known[0] ? " " : ", ") += each;
    return bad_request(writes ? text + "; conditions are the headers If-Match and If-None-Match"
                              : text);
  }
  return writes ? check_write_headers(request.head) : Result<>();
}

std::optional<std::string> header_of(const http::Head& head, std::string_view name) {
  std::optional<std::string> all;
  for (const http::Header& header : head.headers)
    if (header.name == name) all = all ? *all + "," + header.value : header.value;
  return all;
}

}  // namespace kahuna::gateway::rest
