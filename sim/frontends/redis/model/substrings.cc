#include "sim/frontends/redis/model/substrings.h"

#include "sim/frontends/redis/model/arguments.h"

namespace kahuna::sim::redis {
namespace {

std::string string_at(const Store& store, const std::string& key) {
  return store.find(key) ? store.find(key)->text : "";
}

// One command on a copy of a string.
class SubstringEdit {
 public:
  SubstringEdit(Store& store, const Command& command)
      : store_(store), words_(command), text_(string_at(store, command[1])) {}

  Value run() {
    const std::string& name = words_[0];
    if (name == "SETRANGE") return set_range();
    if (name == "BITCOUNT") return count();
    if (name == "BITPOS") return position();
    if (name.starts_with("BITFIELD")) return fields();
    if (name == "GETBIT" || name == "SETBIT") {
      const int before = bit(words_.number(2));
      if (name == "SETBIT") set_bits(words_.number(2), 1, words_.number(3));
      return Value::integer(before);
    }
    const auto [first, end] = bits_in(2);
    return Value::bulk(first >= end || is_backwards() ? ""
                                                      : text_.substr(first / 8, (end - first) / 8));
  }

 private:
  using Wide = __int128;

  Value set_range() {
    if (const std::string& part = words_[3]; !part.empty()) {
      text_.resize(std::max(text_.size(), words_.number(2) + part.size()));
      store_.write(words_[1]).text = text_.replace(words_.number(2), part.size(), part);
    }
    return Value::integer(std::ssize(text_));
  }
  Value count() const {
    int64_t ones = 0;
    for (auto [i, end] = bits_in(2); i < end; ++i) ones += bit(i);
    return Value::integer(is_backwards() ? 0 : ones);
  }
  Value position() const {
    const int64_t wanted = words_.number(2);
    if (!store_.find(words_[1])) return Value::integer(wanted == 0 ? 0 : -1);
    auto [i, end] = bits_in(3);
    if (i < end && words_.size() <= 4) ++end;  // zeros follow a range without an end
    while (i < end && bit(i) != wanted) ++i;
    return Value::integer(i < end ? i : -1);
  }

  Value fields() {
    Value replies = Value::list({});
    std::string_view overflow = "WRAP";
    for (size_t i = 2; i < words_.size(); ++i) {
      if (words_[i] == "OVERFLOW") overflow = words_[i + 1];
      if (words_[i] == "GET" || words_[i] == "SET" || words_[i] == "INCRBY")
        replies.items.push_back(field(words_.from(i), overflow));
    }
    return replies;
  }
  // `step` begins with the verb, the type and the offset.
  Value field(std::span<const std::string> step, std::string_view overflow) {
    const int64_t width = std::stoll(step[1].substr(1));
    const int64_t offset =
        step[2][0] == '#' ? width * std::stoll(step[2].substr(1)) : std::stoll(step[2]);
    const Wide values = Wide{1} << width, least = step[1][0] == 'i' ? -values / 2 : 0;
    const auto wrapped = [&](Wide number) { return least + ((number - least) & (values - 1)); };
    Wide before = 0;
    for (int64_t i = 0; i < width; ++i) before = 2 * before + bit(offset + i);
    before = wrapped(before);
    if (step[0] == "GET") return Value::integer(int64_t(before));
    const Wide exact = std::stoll(step[3]) + (step[0] == "SET" ? 0 : before);
    const Wide after =
        overflow == "SAT" ? std::clamp(exact, least, least + values - 1) : wrapped(exact);
    if (overflow == "FAIL" && after != exact) {
      // The string grows all the same. If it need not, the command may abort a WATCH.
      if (offset + width > 8 * std::ssize(text_)) set_bits(offset, width, int64_t(before));
      store_.set_expiry(words_[1], store_.find(words_[1])->expiry);
      return Value::nil();
    }
    set_bits(offset, width, int64_t(after));
    return Value::integer(int64_t(step[0] == "SET" ? before : after));
  }

  // The half-open range of bits for "[start [end [BYTE|BIT]]]" at that place.
  std::pair<int64_t, int64_t> bits_in(size_t place) const {
    const int64_t unit = words_.has("BIT") ? 1 : 8, size = 8 * std::ssize(text_);
    const auto offset = [&](size_t at) {
      const int64_t bits = unit * words_.number(at);
      return bits >= 0 ? bits : std::max<int64_t>(size + bits, 0);
    };
    return {place < words_.size() ? offset(place) : 0,
            place + 1 < words_.size() ? std::min(offset(place + 1) + unit, size) : size};
  }
  bool is_backwards() const {
    return words_.size() > 3 && words_.number(3) < words_.number(2) && words_.number(2) < 0;
  }
  int bit(size_t offset) const {
    return offset / 8 < text_.size() ? uint8_t(text_[offset / 8]) >> (7 - offset % 8) & 1 : 0;
  }
  void set_bits(size_t offset, size_t width, int64_t value) {
    text_.resize(std::max(text_.size(), (offset + width + 7) / 8));
    for (size_t i = offset + width; i-- > offset; value >>= 1)
      text_[i / 8] = char((text_[i / 8] & ~(0x80 >> i % 8)) | (value & 1) << (7 - i % 8));
    store_.write(words_[1]).text = text_;
  }

  Store& store_;
  const Arguments words_;
  std::string text_;
};

struct CommonRun {
  int64_t in_left = 0, in_right = 0, size = 0;
};

// From the last to the first. Among equal choices, Redis drops a letter of the right string.
std::vector<CommonRun> common_runs(const std::string& left, const std::string& right) {
  std::vector longest(left.size() + 1, std::vector<int>(right.size() + 1));
  for (size_t i = 0; i < left.size(); ++i)
    for (size_t j = 0; j < right.size(); ++j)
      longest[i + 1][j + 1] =
          left[i] == right[j] ? longest[i][j] + 1 : std::max(longest[i][j + 1], longest[i + 1][j]);
  std::vector<CommonRun> runs;
  for (int64_t i = std::ssize(left), j = std::ssize(right); i > 0 && j > 0;) {
    int64_t size = 0;
    for (; i > 0 && j > 0 && left[i - 1] == right[j - 1]; --i, --j) ++size;
    if (size > 0)
      runs.push_back({i, j, size});
    else
      --(longest[i - 1][j] > longest[i][j - 1] ? i : j);
  }
  return runs;
}

// The operations of BITOP that count the sources with a bit.
std::string select_bits(const Store& store, const Command& command) {
  std::string first = string_at(store, command[3]);
  std::vector<std::string> others;
  for (const std::string& key : std::span(command).subspan(4))
    first.resize(std::max(first.size(), others.emplace_back(string_at(store, key)).size()));
  std::string result(first.size(), '\0');
  for (size_t bit = 0; bit < 8 * first.size(); ++bit) {
    const auto has = [&](const std::string& text) {
      return bit / 8 < text.size() && (text[bit / 8] >> bit % 8 & 1) != 0;
    };
    const int64_t count = std::ranges::count_if(others, has);
    const std::string& verb = command[1];
    if (verb == "ONE"    ? count + has(first) == 1
        : verb == "DIFF" ? has(first) && count == 0
                         : has(first) == (verb == "ANDOR") && count > 0)
      result[bit / 8] = char(result[bit / 8] | 1 << bit % 8);
  }
  return result;
}

}  // namespace

Value apply_to_substring(Store& store, const Command& command) {
  return SubstringEdit(store, command).run();
}

Value combine_bits(Store& store, const Command& command) {
  const std::string& verb = command[1];
  std::string left = string_at(store, command[3]);
  if (verb == "NOT")
    for (char& byte : left) byte = char(~byte);
  if (verb == "ONE" || verb == "ANDOR" || verb.starts_with("DIFF"))
    left = select_bits(store, command);
  else
    for (const std::string& key : std::span(command).subspan(4)) {
      std::string right = string_at(store, key);
      left.resize(std::max(left.size(), right.size()));
      right.resize(left.size());
      std::ranges::transform(left, right, left.begin(), [&](char a, char b) {
        return char(verb == "AND" ? a & b : verb == "OR" ? a | b : a ^ b);
      });
    }
  store.erase(command[2]);
  if (!left.empty()) store.write(command[2]).text = left;
  return Value::integer(std::ssize(left));
}

Value common_subsequence(const Store& store, const Command& command) {
  const Arguments words(command);
  for (const Entry* entry : {store.find(words[1]), store.find(words[2])})
    if (entry && entry->kind != Kind::kString)
      return Value::error("ERR The specified keys must contain string values");
  const std::string left = string_at(store, words[1]);
  std::string common;
  Value rows = Value::list({});
  for (const CommonRun& run : common_runs(left, string_at(store, words[2]))) {
    common.insert(0, left, run.in_left, run.size);
    if (run.size < words.number_after("MINMATCHLEN", 0)) continue;
    std::vector<Value>& row = rows.items.emplace_back(Value::list({})).items;
    for (const int64_t first : {run.in_left, run.in_right})
      row.push_back(Value::list({Value::integer(first), Value::integer(first + run.size - 1)}));
    if (words.has("WITHMATCHLEN")) row.push_back(Value::integer(run.size));
  }
  const Value size = Value::integer(std::ssize(common));
  if (words.has("IDX"))
    return Value::list({Value::bulk("matches"), rows, Value::bulk("len"), size});
  return words.has("LEN") ? size : Value::bulk(common);
}

}  // namespace kahuna::sim::redis
