#include "kahuna/follow/source_link.h"

#include <algorithm>
#include <charconv>
#include <ranges>

#include "kahuna/text/encoding.h"
#include "runtime/reason.h"

namespace kahuna::follow {
namespace {

constexpr Duration kDialTimeout = Duration::seconds(10), kAckInterval = Duration::seconds(1);
// Redis' own repl-timeout. A master sends PING every ten seconds.
constexpr Duration kSilenceMax = Duration::seconds(60), kReplyTimeout = Duration::seconds(20);
constexpr size_t kReplyBytesMax = size_t{1} << 20, kEndMarkBytes = 40;

std::optional<uint64_t> unsigned_in(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

std::vector<std::string> split_at(char separator, std::string_view text) {
  std::vector<std::string> parts;
  for (const auto part : std::views::split(text, separator))
    parts.emplace_back(part.begin(), part.end());
  return parts;
}

}  // namespace

Error SourceLink::about_source(ErrorCode code, const std::string& text) const {
  return {code, "the Redis at " + to_string(options_.address) + " " + text};
}

Error SourceLink::refusal(const std::string& command, std::string_view reply) const {
  // The reply to an unknown command repeats its arguments.
  if (command == "AUTH") reply = reply.substr(0, reply.find(','));
  const std::string said =
      "has refused " + command + " (" + text::printable(reply.substr(1, 200)) + ")";
  const auto begins = [&](std::string_view code) { return reply.substr(1).starts_with(code); };
  if (begins("LOADING") || begins("NOMASTERLINK") || begins("MASTERDOWN") || begins("BUSY") ||
      begins("ERR max number"))
    return about_source(ErrorCode::kUnavailable, said);
  if (command == "AUTH" || begins("NOAUTH"))
    return about_source(ErrorCode::kUnauthenticated,
                        said +
                            "; give its password with --source-password-file, and a user as in "
                            "redis://USER@HOST");
  if (begins("NOPERM"))
    return about_source(ErrorCode::kDenied, said + "; its user needs +psync +replconf +ping +info");
  if (command != "PSYNC") return about_source(ErrorCode::kInvalid, said);
  return about_source(ErrorCode::kInvalid,
                      said +
                          "; many managed services take no replicas. Ask the provider to allow "
                          "PSYNC, or stop the writers, export an RDB file, and run 'kahuna import "
                          "FILE'");
}

Result<> SourceLink::open(Suspend s) {
  auto stream = await<Result<std::unique_ptr<Stream>>>(s, [&](auto done) {
    host_.network->connect(options_.address, kDialTimeout, std::move(done));
  });
  if (!stream)
    return fail(about_source(ErrorCode::kUnavailable, "cannot be reached: " + stream.error().text));
  stream_ = options_.tls
                ? tls::as_client(host_, *std::move(stream), *options_.tls, options_.address.host)
                : *std::move(stream);
  stream_->set_handler(this);
  last_data_ = host_.clock->now();
  std::vector<std::string> first{options_.password.empty() ? "PING" : "AUTH"};
  if (!options_.password.empty() && !options_.user.empty()) first.push_back(options_.user);
  if (!options_.password.empty()) first.push_back(options_.password);
  Result<std::string> reply = call(s, first);
  if (!reply && reply.error().code == ErrorCode::kUnavailable)
    reply.error().text += options_.tls ? "; without TLS its URL begins with redis://"
                                       : "; with TLS its URL begins with rediss://";
  RETURN_IF_ERROR(reply);
  if (reply->starts_with('-') && !reply->starts_with("-NOPERM"))
    return fail(refusal(first[0], *reply));
  return {};
}

void SourceLink::on_data(ByteView bytes) {
  if (!status_) return;
  last_data_ = host_.clock->now();
  received_ += bytes.size();
  status_ = spool_.add(as_text(bytes));
  changed_.all();
}

void SourceLink::on_writable() {
  unsent_.erase(0, stream_->write(as_bytes(unsent_)));
}

void SourceLink::on_closed(Error reason) {
  if (status_)
    status_ = fail(
        reason.reason == Reason::kTls
            ? about_source(ErrorCode::kInvalid, "fails the TLS handshake: " + reason.text +
                                                    "; see --source-tls-ca and --source-tls-cert")
            : about_source(ErrorCode::kUnavailable, "has closed the connection"));
  changed_.all();
}

void SourceLink::send(const std::vector<std::string>& args) {
  unsent_ += "*" + std::to_string(args.size()) + "\r\n";
  for (const std::string& arg : args)
    unsent_ += "$" + std::to_string(arg.size()) + "\r\n" + arg + "\r\n";
  on_writable();
}

Result<std::string_view> SourceLink::peek(Suspend s, Time deadline) {
  while (spool_.empty()) {
    RETURN_IF_ERROR(status_);
    const Time now = host_.clock->now();
    if (now >= last_data_ + kSilenceMax)
      status_ = fail(about_source(ErrorCode::kUnavailable, "has sent nothing for a minute"));
    else if (now >= deadline)
      return std::string_view();
    else
      changed_.wait(s, std::min(deadline, last_data_ + kSilenceMax));
  }
  return spool_.front();
}

Result<std::string_view> SourceLink::take(Suspend s, Time deadline) {
  ASSIGN_OR_RETURN(const std::string_view bytes, peek(s, deadline));
  spool_.pop(bytes.size());
  return bytes;
}

Result<std::string> SourceLink::read_line(Suspend s) {
  std::string line;
  while (line.size() <= kReplyBytesMax) {
    ASSIGN_OR_RETURN(std::string_view bytes, peek(s, host_.clock->now() + kReplyTimeout));
    if (bytes.empty()) return fail(about_source(ErrorCode::kUnavailable, "does not answer"));
    const size_t end = bytes.find('\n');
    if (end != std::string_view::npos) bytes = bytes.substr(0, end + 1);
    line += bytes;
    spool_.pop(bytes.size());
    if (end == std::string_view::npos) continue;
    line.resize(line.size() - (line.ends_with("\r\n") ? 2 : 1));
    if (!line.empty()) return line;
  }
  return fail(about_source(ErrorCode::kInvalid, "does not speak Redis' protocol"));
}

Result<std::string> SourceLink::call(Suspend s, const std::vector<std::string>& args) {
  send(args);
  ASSIGN_OR_RETURN(std::string reply, read_line(s));
  if (std::string_view("+-:$").contains(reply[0])) return reply;
  return fail(about_source(ErrorCode::kInvalid, "does not speak Redis' protocol"));
}

// The reply to a PING, or its refusal, ends the lines.
Result<std::map<std::string, std::string>> SourceLink::info(Suspend s, const std::string& section) {
  ASSIGN_OR_RETURN(std::string line, call(s, {"INFO", section}));
  if (!line.starts_with('$')) return fail(refusal("INFO", line));
  send({"PING"});
  std::map<std::string, std::string> fields;
  for (size_t bytes = 0; bytes <= kReplyBytesMax; bytes += line.size()) {
    ASSIGN_OR_RETURN(line, read_line(s));
    if (line.starts_with('+') || line.starts_with('-')) return fields;
    if (const size_t colon = line.find(':'); colon != std::string::npos)
      fields[line.substr(0, colon)] = line.substr(colon + 1);
  }
  return fail(about_source(ErrorCode::kInvalid, "does not speak Redis' protocol"));
}

Result<SourceLink::Sync> SourceLink::sync(Suspend s, const Position& from) {
  // A server may lack either option. Valkey sends the expiry of fields only to its version 9.
  RETURN_IF_ERROR(call(s, {"REPLCONF", "capa", "eof", "capa", "psync2"}));
  RETURN_IF_ERROR(call(s, {"REPLCONF", "version", "9.0.0"}));
  const bool resumes = !from.replication_id.empty();
  ASSIGN_OR_RETURN(const std::string reply,
                   call(s, {"PSYNC", resumes ? from.replication_id : "?",
                            resumes ? std::to_string(from.offset + 1) : "-1"}));
  const std::vector<std::string> words = split_at(' ', reply);
  if (words[0] == "+CONTINUE" && resumes) {
    Sync sync{from};
    if (words.size() > 1) sync.position.replication_id = words[1];
    return sync;
  }
  const auto offset = words.size() == 3 ? unsigned_in(words[2]) : std::nullopt;
  if (words[0] != "+FULLRESYNC" || !offset) return fail(refusal("PSYNC", reply));
  return Sync{{.replication_id = words[1], .offset = *offset, .last_write = *offset}, true};
}

// A master without a disk does not know the size, and ends the snapshot with a mark of its choice.
Result<uint64_t> SourceLink::receive_snapshot(Suspend s, importer::Scratch& file, uint64_t& bytes) {
  ASSIGN_OR_RETURN(const std::string head, read_line(s));
  const std::string mark = head.starts_with("$EOF:") ? head.substr(5) : "";
  const std::optional<uint64_t> size =
      mark.size() == kEndMarkBytes ? UINT64_MAX : unsigned_in(head.substr(1));
  if (!head.starts_with('$') || !size)
    return fail(about_source(ErrorCode::kUnavailable,
                             "sends no snapshot: " + text::printable(head.substr(0, 200))));
  std::string tail;
  for (bytes = 0; bytes < *size;) {
    ASSIGN_OR_RETURN(std::string_view piece, peek(s, Time::max()));
    piece = piece.substr(0, std::min<uint64_t>(piece.size(), *size - bytes));
    const size_t kept = tail.size();
    const size_t found = mark.empty() ? std::string::npos : tail.append(piece).find(mark);
    if (found != std::string::npos) piece = piece.substr(0, found + mark.size() - kept);
    RETURN_IF_ERROR(file.write(bytes, piece));
    bytes += piece.size();
    spool_.pop(piece.size());
    if (found != std::string::npos) return bytes - mark.size();
    tail.erase(0, tail.size() - std::min(tail.size(), mark.size()));
  }
  return bytes;
}

void SourceLink::begin_stream(uint64_t offset, uint64_t applied) {
  received_ = offset + spool_.size();
  acknowledge(applied);
}

void SourceLink::acknowledge(uint64_t applied) {
  if (!status_) return;
  // FAILOVER chooses the first replica that has every byte.
  const uint64_t shown = std::max<uint64_t>(applied, 1) - 1;
  if (unsent_.empty()) send({"REPLCONF", "ACK", std::to_string(shown)});
  ack_timer_.start_after(kAckInterval, [this, applied] { acknowledge(applied); });
}

rdb::Source read_scratch(Suspend s, importer::Scratch& file, uint64_t size) {
  return [s, &file, size, offset = uint64_t{0},
          piece = std::string()]() mutable -> Result<std::string_view> {
    constexpr uint64_t kPieceBytes = uint64_t{256} << 10;
    s.sleep_until(s.fibers().clock().now() + Duration::micros(1));
    piece.resize(std::min(kPieceBytes, size - offset));
    if (!piece.empty()) RETURN_IF_ERROR(file.read(offset, piece));
    offset += piece.size();
    return piece;
  };
}

}  // namespace kahuna::follow
