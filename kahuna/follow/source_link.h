// One connection to the source, as a client or as a replica. It takes all bytes as they arrive.
//
// Errors name the source. kUnavailable: another connection may succeed. Others are final.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/follow/protocol.h"
#include "kahuna/follow/spool.h"
#include "kahuna/rdb/input.h"
#include "net/codec/tls.h"
#include "runtime/sync.h"
#include "runtime/timer.h"

namespace kahuna::follow {

struct SourceOptions {
  Address address;
  std::string user = {}, password = {};          // both may be empty
  std::shared_ptr<const tls::Context> tls = {};  // null: no TLS
  size_t spool_memory_bytes = size_t{32} << 20;
};

class SourceLink final : private StreamHandler {
 public:
  // The arguments outlive it.
  SourceLink(Host& host, const SourceOptions& options, importer::Scratch& scratch)
      : host_(host), options_(options), spool_(scratch, options.spool_memory_bytes) {}

  // Connects and signs in. Once.
  Result<> open(Suspend s);
  // The fields of INFO.
  Result<std::map<std::string, std::string>> info(Suspend s, const std::string& section);

  struct Sync {
    Position position;      // with the source's present id
    bool is_whole = false;  // a snapshot at that position comes first
  };
  // Makes it a replica. Without an id in `from` it asks for a snapshot.
  Result<Sync> sync(Suspend s, const Position& from);
  // Writes the snapshot to the start of the file, and returns its size. `bytes` grows meanwhile.
  Result<uint64_t> receive_snapshot(Suspend s, importer::Scratch& file, uint64_t& bytes);
  // The commands follow, and the first one lies at that offset. The link reports `applied` to the
  // source once a second.
  void begin_stream(uint64_t offset, uint64_t applied);
  void acknowledge(uint64_t applied);

  // The next bytes, which are valid until the next call or suspension. Empty: none came in time.
  Result<std::string_view> take(Suspend s, Time deadline);
  // Of the stream: the offset behind the bytes that have arrived.
  uint64_t received() const { return received_; }
  bool is_open() const { return status_.has_value(); }

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override;
  void on_closed(Error reason) override;

  void send(const std::vector<std::string>& args);
  Result<std::string_view> peek(Suspend s, Time deadline);
  // Skips empty lines.
  Result<std::string> read_line(Suspend s);
  // An error reply is returned with its '-'.
  Result<std::string> call(Suspend s, const std::vector<std::string>& args);
  Error about_source(ErrorCode code, const std::string& text) const;
  Error refusal(const std::string& command, std::string_view reply) const;

  Host& host_;
  const SourceOptions& options_;
  Spool spool_;
  std::unique_ptr<Stream> stream_;
  std::string unsent_;
  Result<> status_;
  Notify changed_;
  Time last_data_;
  uint64_t received_ = 0;
  Timer ack_timer_{*host_.clock};
};

// Reads a scratch file from its start. It lets the loop run before each piece.
rdb::Source read_scratch(Suspend s, importer::Scratch& file, uint64_t size);

}  // namespace kahuna::follow
