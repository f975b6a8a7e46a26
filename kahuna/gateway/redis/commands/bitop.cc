// BITOP. A shorter string counts as padded with zeros.
#include <algorithm>
#include <array>
#include <functional>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis {
namespace {

enum class BitVerb : uint8_t { kAnd, kOr, kXor, kNot, kOne, kDiff, kDiff1, kAndOr };
constexpr std::array<std::string_view, 8> kBitVerbs{"AND", "OR",   "XOR",   "NOT",
                                                    "ONE", "DIFF", "DIFF1", "ANDOR"};

template <class Operation>
void combine(std::string& into, const std::string& other, Operation operation) {
  std::ranges::transform(into, other, into.begin(),
                         [&](char a, char b) { return static_cast<char>(operation(a, b)); });
}

// Folds the sources into one string, or for the last four verbs into two.
class BitFold {
 public:
  explicit BitFold(BitVerb verb) : verb_(verb) {}
  size_t size() const { return main_.size(); }

  void add(std::string source) {
    main_.resize(std::max(main_.size(), source.size()));
    source.resize(main_.size());
    if (verb_ >= BitVerb::kOne) side_.resize(main_.size());
    if (std::exchange(is_first_, false)) return main_.swap(source);
    switch (verb_) {
      case BitVerb::kAnd: return combine(main_, source, std::bit_and());
      case BitVerb::kOr: return combine(main_, source, std::bit_or());
      case BitVerb::kXor: return combine(main_, source, std::bit_xor());
      case BitVerb::kOne:
        for (size_t i = 0; i < source.size(); ++i)
          side_[i] = static_cast<char>(side_[i] | (main_[i] & source[i]));
        return combine(main_, source, std::bit_or());
      default: return combine(side_, source, std::bit_or());
    }
  }

  std::string take() {
    if (verb_ == BitVerb::kNot) combine(main_, main_, [](char a, char) { return ~a; });
    if (verb_ == BitVerb::kOne || verb_ == BitVerb::kDiff)
      combine(main_, side_, [](char a, char b) { return a & ~b; });
    if (verb_ == BitVerb::kDiff1) combine(main_, side_, [](char a, char b) { return ~a & b; });
    if (verb_ == BitVerb::kAndOr) combine(main_, side_, std::bit_and());
    return std::move(main_);
  }

 private:
  const BitVerb verb_;
  // ONE: the bits of any source, and of two. Otherwise the first source, and any other.
  std::string main_, side_;
  bool is_first_ = true;
};

}  // namespace

Result<Reply> bitop(Args args, Database& db) {
  const auto* name = std::ranges::find_if(
      kBitVerbs, [&](std::string_view each) { return is_keyword(args[1], lower_case(each)); });
  if (name == kBitVerbs.end()) return syntax_error();
  const BitVerb verb{static_cast<uint8_t>(name - kBitVerbs.begin())};
  if (verb == BitVerb::kNot && args.size() != 4)
    return Reply::error("ERR BITOP NOT must be called with a single source key.");
  if (verb >= BitVerb::kDiff && args.size() < 5)
    return Reply::error("ERR BITOP " + std::string(*name) +
                        " must be called with at least two source keys.");
  BitFold fold(verb);
  for (const std::string_view key : args.subspan(3)) {
    ASSIGN_OR_RETURN(Text found, lookup_text(db, key));
    if (found.refusal) return *found.refusal;
    const size_t growth = found.seen.value.size() - std::min(fold.size(), found.seen.value.size());
    RETURN_IF_ERROR(db.reserve(growth));
    RETURN_IF_ERROR(db.spend(collections::work_of_bytes(fold.size())));
    fold.add(std::move(found.seen.value));
  }
  const std::string result = fold.take();
  if (auto refusal = refuse_text(result)) return *std::move(refusal);
  result.empty() ? db.remove(args[2])
                 : db.put(args[2], StoredText(db, args[2], result), std::nullopt);
  return Reply::integer(std::ssize(result));
}

}  // namespace kahuna::gateway::redis
