// Parses a client's bytes into requests: arrays of bulk strings, and inline commands.
//
//   RD1 memory grows with the bytes that have arrived, not with the announced lengths;
//   RD2 a request that is too large is skipped, and the next one is read;
//   RD3 the result does not depend on how the bytes are split into pieces;
//   RD4 a long request is never copied as a whole. Its complete arguments move into blocks.
#pragma once

#include <cstdint>
#include <forward_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/bytes.h"
#include "runtime/error.h"

namespace kahuna::gateway::redis {

// The first arguments of a long request.
struct ArgBlocks {
  std::forward_list<std::string> blocks;
  std::vector<std::string_view> args;  // in the blocks
  size_t bytes = 0;
};

class Reader {
 public:
  // `bytes` are read in place: they stay valid until keep().
  void add(ByteView bytes);
  // Copies the bytes that next() has not consumed.
  void keep();

  enum class Found : uint8_t { kNothing, kRequest, kTooLarge };
  // kNothing: the rest of a request has yet to come. An error ends the connection; its text is for the client.
  Result<Found> next();
  // The arguments of the request that was found, at least one. Valid until the next call.
  const std::vector<std::string_view>& args() const { return args_; }
  // The owner of the first ones, which outlasts the next call; may be null.
  const std::shared_ptr<ArgBlocks>& blocks() const { return blocks_; }
  // The error text for a request that was too large.
  const std::string& refusal() const { return refusal_; }
  // The first argument of that request; empty if it is too long for a command's name.
  const std::string& refused_name() const { return refused_name_; }

  // Drops the bytes of the current request, and skips its rest: next() finds it too large, for that
  // reason. Lines are short, and are read all the same.
  void refuse(std::string why);
  // The memory of the unconsumed bytes.
  size_t kept_bytes() const { return kept_.empty() ? 0 : kept_.capacity(); }
  // That memory, and the lists of the arguments that have arrived.
  size_t memory_bytes() const {
    const size_t moved = blocks_ ? blocks_->bytes + (2 * blocks_->args.size() * sizeof(Span)) : 0;
    return kept_bytes() + 2 * spans_.size() * sizeof(Span) + moved;
  }
  // After next() has found nothing: a part of a request has come.
  bool is_midway() const { return left_ > 0 || !text_.empty(); }

 private:
  struct Span {
    size_t at, size;
  };
  static constexpr size_t kUnknown = ~size_t{0};

  // These return false while bytes are missing.
  Result<bool> begin();
  Result<bool> read_arg();
  // The line that begins at at_, without its end, and moves on.
  Result<bool> read_line(std::string_view& line, std::string_view what);
  Result<> split(std::string_view line);
  // None: it has not arrived.
  std::optional<std::string_view> first_arg() const;
  void move_into_block();
  void check_size(size_t size);
  void begin_skipping(std::string why);
  // Drops the bytes of the current request that have been read.
  void drop_read();

  std::string kept_;        // empty while the added bytes are read in place
  std::string_view text_;   // from the request under way on
  size_t at_ = 0;           // in text_: how far it was read
  size_t searched_ = 0;     // in text_: there is no end of a line before
  size_t left_ = 0;         // arguments to come; 0: no request is under way
  size_t size_ = kUnknown;  // of the next argument
  size_t bytes_ = 0;        // of the arguments so far
  std::shared_ptr<ArgBlocks> blocks_;
  std::vector<Span> spans_;  // of the arguments behind those
  std::vector<std::string_view> args_;
  std::vector<std::string> typed_;  // arguments of a line
  std::string refusal_;             // not empty: the request under way is skipped
  size_t skips_ = 0;                // bytes of it that are not looked at
  std::string refused_name_;
  bool awaits_name_ = false;  // of the skipped request
  bool ended_ = false;        // the last call has found a request
};

}  // namespace kahuna::gateway::redis
