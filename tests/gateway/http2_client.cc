#include "tests/gateway/http2_client.h"

namespace kahuna::gateway::http {

std::string_view Http2Client::Reply::operator[](std::string_view name) const {
  for (const Header& header : headers)
    if (header.name == name) return header.value;
  return {};
}

Http2Client::Http2Client(World& world, uint32_t window, bool takes)
    : Caller(world.host, world.address),
      H2Client({.stream_bytes = window, .is_manual = !takes}),
      world_(world) {
  settle();
}

int32_t Http2Client::ask(const std::string& method, const std::string& path,
                         const std::string& body, const Headers& more, bool ends) {
  std::vector<H2Request::Field> fields;
  for (const Header& header : more) fields.emplace_back(header.name, header.value);
  return start({.method = method,
                .path = path,
                .authority = "x",
                .headers = fields,
                .body = body.empty() && ends ? std::nullopt : std::optional(body),
                .ends = ends});
}

void Http2Client::take_all() {
  for (const auto& [id, reply] : replies) consume(id, reply.body.size());
}

void Http2Client::settle() {
  for (;;) {
    std::string out;
    append_output(out);
    if (out.empty()) return;
    send(out);
    world_.host.settle();
  }
}

void Http2Client::on_data(ByteView bytes) {
  ++writes;
  received += as_text(bytes);
  feed(as_text(bytes));
}

void Http2Client::on_header(H2Reply& reply, std::string_view name, std::string_view value) {
  replies[reply.id].headers.push_back({std::string(name), std::string(value)});
}

void Http2Client::on_stream_close(H2Reply& reply) {
  replies[reply.id].closed = true;
  replies[reply.id].code = reply.close_code;
}

void Http2Client::on_goaway(int32_t last_id, uint32_t code) {
  last_streams.push_back(last_id);
  goaway_code = code;
}

}  // namespace kahuna::gateway::http
