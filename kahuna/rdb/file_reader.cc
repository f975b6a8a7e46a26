#include "kahuna/rdb/file_reader.h"

#include <algorithm>
#include <cctype>
#include <charconv>

namespace kahuna::rdb {
namespace {

// The code begins with a line such as "#!lua name=mine".
std::string library_name(std::string_view code) {
  constexpr std::string_view kLabel = "name=";
  if (const size_t at = code.find(kLabel); at != std::string_view::npos)
    code.remove_prefix(at + kLabel.size());
  return std::string(code.substr(0, code.find_first_of(" \r\n")));
}

class TemplateBudget final : public Sink {
 public:
  explicit TemplateBudget(size_t& used) : used_(used) {}

  Result<> reserve(size_t bytes) override {
    used_ += bytes;
    if (used_ <= kBytesMax) return {};
    return fail(ErrorCode::kTooLarge, "the templates of its hashes exceed 256 MiB");
  }
  void on_unsupported(std::string) override { used_ += kBytesMax; }

 private:
  static constexpr size_t kBytesMax = size_t{256} << 20;
  size_t& used_;
};

}  // namespace

std::optional<uint64_t> version_of(std::string_view start) {
  for (const std::string_view magic : {"REDIS", "VALKEY"}) {
    if (start.size() < kHeaderBytes || !start.starts_with(magic)) continue;
    const std::string_view digits = start.substr(magic.size(), kHeaderBytes - magic.size());
    uint64_t version = 0;
    if (std::from_chars(digits.begin(), digits.end(), version).ptr == digits.end()) return version;
  }
  return std::nullopt;
}

FileReader::FileReader(Source source, bool begins_a_log)
    : in_(std::move(source)), begins_a_log_(begins_a_log) {
  version_ = version_of(in_.take(kHeaderBytes)).value_or(0);
  in_.require(version_ > 0, "it does not begin like an RDB file");
}

Result<> FileReader::status() const {
  if (in_.is_good()) return {};
  const Error& error = in_.status().error();
  if (error.code == ErrorCode::kInvalid) return fail(error);
  const std::string what = error.code == ErrorCode::kDamaged   ? "is damaged"
                           : error.code == ErrorCode::kVersion ? "is damaged or too new"
                                                               : "cannot be read";
  return fail(error.code,
              "the file " + what + " at byte " + std::to_string(in_.offset()) + ": " + error.text);
}

Result<std::optional<Record>> FileReader::next() {
  if (Sink nothing; unread_) RETURN_IF_ERROR(read_value(nothing));
  for (Record record;;) {
    const Opcode opcode{in_.byte()};
    const bool is_complete = read_part(opcode, record);
    RETURN_IF_ERROR(status());
    if (opcode == Opcode::kEnd) return std::nullopt;
    if (is_complete) return record;
  }
}

Result<> FileReader::read_value(Sink& sink) {
  ValueReader(in_, sink).read(*std::exchange(unread_, std::nullopt), version_, templates_);
  return status();
}

bool FileReader::read_part(Opcode opcode, Record& record) {
  Sink nothing;
  ValueReader reader(in_, nothing);
  if (version_ >= kFirstValkeyVersion && opcode == Opcode::kKeyMetadata)
    in_.check(fail(ErrorCode::kInvalid, "it was saved while slots were moving; save it again"));
  switch (opcode) {
    case Opcode::kEnd: read_end(); break;
    case Opcode::kDatabase: database_ = in_.length(); break;
    case Opcode::kExpiryMs: record.expires_ms = static_cast<int64_t>(in_.little(8)); break;
    case Opcode::kExpirySeconds:
      record.expires_ms = 1000 * static_cast<int64_t>(in_.little(4));
      break;
    case Opcode::kHashTemplate: read_template(); break;
    case Opcode::kKeyMetadata: reader.skip_key_metadata(); break;
    case Opcode::kProperty: read_property(reader); break;
    case Opcode::kFrequency: in_.skip(1); break;
    case Opcode::kFlashRecency:
    case Opcode::kSlot:
    case Opcode::kIdleTime: in_.length(); break;
    case Opcode::kDatabaseSizes: in_.length(), in_.length(); break;
    case Opcode::kSlotSizes: in_.length(), in_.length(), in_.length(); break;
    case Opcode::kFunctions:
      record = {Record::Kind::kFunctions, library_name(reader.text())};
      return true;
    case Opcode::kModuleData:
      record = {Record::Kind::kModuleData, reader.skip_module()};
      return true;
    default:
      unread_ = static_cast<Encoding>(opcode);
      record.name = reader.text();
      record.database = database_;
      return true;
  }
  return false;
}

void FileReader::read_property(ValueReader& reader) {
  const std::string name = reader.text(), value = reader.text();
  if (name == "repl-stream-db")
    std::from_chars(value.data(), value.data() + value.size(), stream_database_);
  if (name == "aof-base" && value == "1" && !begins_a_log_)
    in_.check(fail(ErrorCode::kInvalid,
                   "it is the base of an append-only directory, and lacks all writes since the "
                   "last rewrite; " +
                       std::string(kAppendOnlyAdvice)));
}

void FileReader::read_template() {
  TemplateBudget budget(template_bytes_);
  const uint64_t id = in_.length();
  templates_[id] = ValueReader(in_, budget).texts();
  in_.check(budget.reserve(sizeof(Templates::value_type)));
}

void FileReader::read_end() {
  const uint64_t computed = in_.checksum();
  const uint64_t stated = version_ >= kFirstChecksumVersion ? in_.little(kChecksumBytes) : 0;
  has_checksum_ = stated != 0;
  in_.require(!has_checksum_ || stated == computed, "its checksum is wrong");
  size_ = in_.offset();
  // `redis-cli --rdb -` passes on the hexadecimal mark that ends a transfer to a replica. Stores of
  // blocks pad a file with zeros.
  constexpr size_t kMarkBytes = 40;
  for (size_t count = 0; !begins_a_log_ && in_.has_more(); ++count)
    if (const uint8_t byte = in_.byte();
        byte != 0 && (count >= kMarkBytes || std::isxdigit(byte) == 0))
      in_.check(fail(ErrorCode::kInvalid, "more data follows its end, as in an append-only file; " +
                                              std::string(kAppendOnlyAdvice)));
}

bool has_valid_checksum(std::string_view payload) {
  if (payload.size() < kVersionBytes + kChecksumBytes) return false;
  Input in(payload);
  in.skip(payload.size() - kChecksumBytes);
  const uint64_t computed = in.checksum();
  return in.little(kChecksumBytes) == computed;
}

Result<> read_dump(std::string_view payload, Sink& sink) {
  const size_t size = payload.size() - std::min(payload.size(), kVersionBytes + kChecksumBytes);
  Input in(payload.substr(0, size));
  ValueReader reader(in, sink);
  uint8_t first = in.byte();
  if (Opcode{first} == Opcode::kKeyMetadata) {
    reader.skip_key_metadata();
    first = in.byte();
  }
  reader.read(Encoding{first}, Input(payload.substr(size)).little(kVersionBytes));
  in.require(!in.has_more(), "more data follows the value");
  return in.status();
}

}  // namespace kahuna::rdb
