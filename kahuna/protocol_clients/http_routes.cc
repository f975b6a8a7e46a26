#include "kahuna/protocol_clients/http_routes.h"

#include <algorithm>
#include <charconv>

#include "kahuna/protocol_clients/compat_answer.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"
#include "runtime/bytes.h"

namespace kahuna::client {
namespace {

using Kind = PointRequest::Kind;

// The number at the front of `text`; `absent` when there is none.
int64_t number_at(std::string_view text, int64_t absent = 0) {
  int64_t number = absent;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// Takes the fields of a flat JSON object one after the other, in the order in which the server writes them.
class FieldReader {
 public:
  explicit FieldReader(std::string_view json) : rest_(json) {}
  // Returns the text after the name and its colon; empty if no such field follows.
  std::string_view find(std::string_view name) {
    const std::string wanted = "\"" + std::string(name) + "\":";
    const size_t at = rest_.find(wanted);
    if (at == rest_.npos) return {};
    rest_.remove_prefix(at + wanted.size());
    return rest_;
  }
  int64_t number(std::string_view name) { return number_at(find(name)); }
  // In base64. The digits are not searched for the next field.
  std::string bytes(std::string_view name) {
    const std::string_view at = find(name);
    if (!at.starts_with('"')) return {};
    const std::string_view digits = at.substr(1, at.find('"', 1) - 1);
    rest_.remove_prefix(digits.size() + 1);
    return text::from_base64(digits).value_or("");
  }

 private:
  std::string_view rest_;
};

class CompatRoutes final : public HttpRoutes {
 public:
  explicit CompatRoutes(bool ephemeral) : durability_(ephemeral ? 0 : 1) {}

  bool offers(const PointRequest&) const override { return true; }

  void write(const PointRequest& request, std::string_view host, std::string& out) const override {
    static constexpr std::string_view kNames[] = {"set", "delete", "get", "exists"};
    text::Object fields;
    fields.text("key", request.key);
    if (request.kind == Kind::kPut) fields.text("value", text::to_base64(request.value));
    if (request.conditions) add_conditions(*request.conditions, fields);
    if (!request.writes()) fields.number("revision", -1);
    const std::string body = fields.number("durability", durability_).take();
    out += "POST /v1/kv/try-";
    out += kNames[static_cast<size_t>(request.kind)];
    out += " HTTP/1.1\r\n";
    out += host;
    out += "content-type: application/json\r\ncontent-length: ";
    out += std::to_string(body.size());
    out += "\r\n\r\n";
    out += body;
  }

  Result<PointAnswer> read(Kind kind, const HttpAnswer& answer) const override {
    if (answer.status != 200) return fail(error_of_status(answer));
    FieldReader in(answer.body);
    CompatAnswer read;
    const std::string_view type = in.find("type");
    if (type.empty()) return fail(ErrorCode::kDamaged, "the server's answer has no type");
    read.type = number_at(type);
    if (kind == Kind::kGet) read.value = in.bytes("value");
    read.revision = in.number("revision");
    if (in.find("lastModified").starts_with('{')) {
      read.modified_ms = in.number("l");
      read.modified_counter = in.number("c");
    }
    return read_compat(std::move(read));
  }

 private:
  static void add_conditions(const SetOptions& conditions, text::Object& fields) {
    const uint32_t flags = flags_of(conditions);
    if (flags == 0) return;
    fields.number("flags", flags);
    if (conditions.if_value) fields.bytes("compareValue", conditions.if_value);
    if (conditions.if_revision) fields.number("compareRevision", conditions.if_revision->value());
  }

  const int durability_;
};

void add_encoded(std::string_view key, std::string& out) {
  constexpr std::string_view kPlain = "-._~/";
  for (const char c : key) {
    const auto byte = static_cast<uint8_t>(c);
    const bool is_plain = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') ||
                          (c >= 'a' && c <= 'z') || kPlain.find(c) != kPlain.npos;
    if (is_plain)
      out += c;
    else
      out += '%' + hex_digits(byte, 2, 'A');
  }
}

class KeyRoutes final : public HttpRoutes {
 public:
  bool offers(const PointRequest& request) const override {
    return !request.conditions || !request.conditions->if_value;
  }

  void write(const PointRequest& request, std::string_view host, std::string& out) const override {
    static constexpr std::string_view kMethods[] = {"PUT", "DELETE", "GET", "HEAD"};
    out += kMethods[static_cast<size_t>(request.kind)];
    out += " /v1/keys/";
    add_encoded(request.key, out);
    out += " HTTP/1.1\r\n";
    out += host;
    if (const SetOptions* conditions = request.conditions) {
      if (conditions->if_exists) out += "if-match: *\r\n";
      if (conditions->if_absent) out += "if-none-match: *\r\n";
      if (conditions->if_revision)
        out += "if-match: \"" + std::to_string(conditions->if_revision->value()) + "\"\r\n";
    }
    if (request.kind == Kind::kPut)
      out += "content-length: " + std::to_string(request.value.size()) + "\r\n";
    out += "\r\n";
    out += request.value;
  }
  bool has_body(Kind kind) const override { return kind != Kind::kExists; }

  Result<PointAnswer> read(Kind kind, const HttpAnswer& answer) const override {
    constexpr int64_t kOk = 200, kNotFound = 404, kConditionFailed = 412;
    const int64_t status = answer.status;
    if (status == kNotFound) return PointAnswer{};
    if (status != kOk && status != kConditionFailed) return fail(error_of_status(answer));
    const int64_t revision =
        answer.etag.starts_with('"') ? number_at(answer.etag.substr(1), -1) : -1;
    if (status == kOk && revision < 0)
      return fail(ErrorCode::kDamaged, "the server's answer has no ETag");
    return PointAnswer{.done = status == kOk,
                       .value = kind == Kind::kGet ? std::string(answer.body) : std::string(),
                       .revision = Revision(revision)};
  }
};

}  // namespace

const HttpRoutes& compat_routes(bool ephemeral) {
  static const CompatRoutes kPersistent(false), kEphemeral(true);
  return ephemeral ? kEphemeral : kPersistent;
}

const HttpRoutes& key_routes() {
  static const KeyRoutes kRoutes;
  return kRoutes;
}

Error error_of_status(const HttpAnswer& answer) {
  constexpr int64_t kUnavailable = 503, kServerErrors = 500;
  const ErrorCode code = answer.status == kUnavailable    ? ErrorCode::kUnavailable
                         : answer.status >= kServerErrors ? ErrorCode::kUnknown
                                                          : ErrorCode::kInvalid;
  return {code, "the server answers with " + std::to_string(answer.status) + ": " +
                    std::string(answer.body.substr(0, answer.body.find('\n')))};
}

}  // namespace kahuna::client
