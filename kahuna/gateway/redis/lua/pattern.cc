#include "kahuna/gateway/redis/lua/pattern.h"

#include <bit>
#include <cctype>

#include "kahuna/gateway/redis/lua/library.h"

namespace kahuna::gateway::redis::lua {
namespace {

static_assert(kMemoryBytesMax < UINT32_MAX && LUA_MAXCAPTURES <= 32);

// Whether `c` is in the class that '%' and `letter` name. Only ASCII has classes.
bool named_class_has(uint8_t letter, uint8_t c) {
  const bool is_negated = letter >= 'A' && letter <= 'Z';
  bool has = false;
  switch (is_negated ? letter - 'A' + 'a' : letter) {
    case 'a': has = std::isalpha(c); break;
    case 'c': has = std::iscntrl(c); break;
    case 'd': has = std::isdigit(c); break;
    case 'l': has = std::islower(c); break;
    case 'p': has = std::ispunct(c); break;
    case 's': has = std::isspace(c); break;
    case 'u': has = std::isupper(c); break;
    case 'w': has = std::isalnum(c); break;
    case 'x': has = std::isxdigit(c); break;
    case 'z': has = c == 0; break;
    default: return letter == c;
  }
  return (has && c < 128) != is_negated;
}

}  // namespace

Matcher::Matcher(lua_State* vm, std::string_view subject, std::string_view pattern)
    : vm_(vm),
      run_(Run::of(vm)),
      subject_(subject),
      pattern_(pattern.substr(0, pattern.find('\0'))) {
  run_.spend_bytes(pattern_.size());
}

std::optional<size_t> Matcher::match(size_t begin) {
  begin_ = static_cast<uint32_t>(begin);
  now_ = {.subject = begin_};
  choices_.clear();
  run_.spend(1);
  while (now_.pattern < pattern_.size()) {
    run_.spend(2);
    if (!advance() && !backtrack()) return std::nullopt;
  }
  // A callback of gsub() can nest matchers, so a large stack of choices must not stay.
  if (choices_.capacity() > 64) choices_ = std::vector<Choice>();
  return now_.subject;
}

bool Matcher::advance() {
  const char c = pattern_[now_.pattern], after = pattern_at(now_.pattern + 1);
  if (c == '(') return open_capture();
  if (c == ')') return close_capture();
  if (c == '$' && after == '\0') {
    ++now_.pattern;
    return now_.subject == subject_.size();
  }
  if (c == '%' && after == 'b') return match_balanced();
  if (c == '%' && after == 'f') return match_frontier();
  if (c == '%' && after >= '0' && after <= '9') return match_capture(after - '1');
  return match_item();
}

bool Matcher::backtrack() {
  for (; !choices_.empty(); choices_.pop_back()) {
    Choice& choice = choices_.back();
    Position& next = choice.next;
    if (choice.is_lazy ? subject_fits(next.subject, choice.bound, next.pattern - 1)
                       : next.subject > choice.bound) {
      next.subject = choice.is_lazy ? next.subject + 1 : next.subject - 1;
      now_ = next;
      return true;
    }
  }
  return false;
}

bool Matcher::open_capture() {
  if (now_.captures == LUA_MAXCAPTURES) raise_error(vm_, "too many captures");
  const bool is_position = pattern_at(now_.pattern + 1) == ')';
  captures_[now_.captures] = {now_.subject, now_.subject, is_position};
  if (!is_position) now_.open |= 1U << now_.captures;
  ++now_.captures;
  now_.pattern += is_position ? 2 : 1;
  return true;
}

bool Matcher::close_capture() {
  if (now_.open == 0) raise_error(vm_, "invalid pattern capture");
  const int innermost = static_cast<int>(std::bit_width(now_.open)) - 1;
  captures_[innermost].end = now_.subject;
  now_.open ^= 1U << innermost;
  ++now_.pattern;
  return true;
}

bool Matcher::match_balanced() {
  const char opener = pattern_at(now_.pattern + 2), closer = pattern_at(now_.pattern + 3);
  if (closer == '\0') raise_error(vm_, "unbalanced pattern");
  now_.pattern += 4;
  if (now_.subject == subject_.size() || subject_[now_.subject] != opener) return false;
  ++now_.subject;
  for (size_t depth = 1; now_.subject < subject_.size();) {
    run_.spend(1);
    const char c = subject_[now_.subject++];
    if (c != closer)
      depth += c == opener;
    else if (--depth == 0)
      return true;
  }
  return false;
}

bool Matcher::match_frontier() {
  const uint32_t set = now_.pattern + 2;
  if (pattern_at(set) != '[') raise_error(vm_, "missing '[' after '%f' in pattern");
  now_.pattern = class_end(set);
  const char before = now_.subject > 0 ? subject_[now_.subject - 1] : '\0';
  const char after = now_.subject < subject_.size() ? subject_[now_.subject] : '\0';
  return !class_has(set, now_.pattern, before) && class_has(set, now_.pattern, after);
}

bool Matcher::match_capture(int number) {
  if (number < 0 || number >= now_.captures || (now_.open >> number & 1) != 0)
    raise_error(vm_, "invalid capture index");
  const Capture& capture = captures_[number];
  const std::string_view text = subject_.substr(capture.begin, capture.end - capture.begin);
  run_.spend_bytes(text.size());
  if (capture.is_position || !subject_.substr(now_.subject).starts_with(text)) return false;
  now_.subject += text.size();
  now_.pattern += 2;
  return true;
}

bool Matcher::match_item() {
  const uint32_t item = now_.pattern, end = class_end(item), first = now_.subject;
  const char repeat = pattern_at(end);
  if (repeat != '?' && repeat != '*' && repeat != '+' && repeat != '-') {
    now_.pattern = end;
    return subject_fits(now_.subject++, item, end);
  }
  now_.pattern = end + 1;
  if (repeat == '-') {
    add_choice(item, /*is_lazy=*/true);
    return true;
  }
  while (subject_fits(now_.subject, item, end)) {
    ++now_.subject;
    if (repeat == '?') break;
  }
  const uint32_t least = repeat == '+' ? first + 1 : first;
  if (now_.subject > least) add_choice(least, /*is_lazy=*/false);
  return now_.subject >= least;
}

void Matcher::add_choice(uint32_t bound, bool is_lazy) {
  if (choices_.size() == kPatternChoicesMax) raise_error(vm_, "pattern too complex");
  choices_.push_back({now_, bound, is_lazy});
}

uint32_t Matcher::class_end(uint32_t at) const {
  const char c = pattern_[at++];
  if (c == '%') {
    if (at == pattern_.size()) raise_error(vm_, "malformed pattern (ends with '%')");
    return at + 1;
  }
  if (c != '[') return at;
  if (pattern_at(at) == '^') ++at;
  do {  // the first member may be ']'
    if (at >= pattern_.size()) raise_error(vm_, "malformed pattern (missing ']')");
    at += pattern_[at] == '%' ? 2 : 1;
    run_.spend(1);
  } while (pattern_at(at) != ']');
  return at + 1;
}

bool Matcher::class_has(uint32_t at, uint32_t end, uint8_t c) const {
  const auto byte = [&](uint32_t index) { return static_cast<uint8_t>(pattern_[index]); };
  run_.spend(1 + (end - at) / 2);
  if (byte(at) == '.') return true;
  if (byte(at) == '%') return named_class_has(byte(at + 1), c);
  if (byte(at) != '[') return byte(at) == c;
  const bool is_negated = byte(at + 1) == '^';
  const uint32_t bracket = end - 1;
  for (at += is_negated ? 2 : 1; at < bracket; ++at) {
    bool has = byte(at) == c;
    if (byte(at) == '%') {
      has = named_class_has(byte(++at), c);
    } else if (at + 2 < bracket && byte(at + 1) == '-') {
      has = byte(at) <= c && c <= byte(at + 2);
      at += 2;
    }
    if (has) return !is_negated;
  }
  return is_negated;
}

bool Matcher::subject_fits(uint32_t subject, uint32_t at, uint32_t end) const {
  return subject < subject_.size() && class_has(at, end, subject_[subject]);
}

void Matcher::push_capture(int number) {
  if (number >= now_.captures) {
    if (number > 0) raise_error(vm_, "invalid capture index");
    push_text(vm_, subject_.substr(begin_, now_.subject - begin_));
    return;
  }
  if ((now_.open >> number & 1) != 0) raise_error(vm_, "unfinished capture");
  const Capture& capture = captures_[number];
  if (capture.is_position)
    lua_pushinteger(vm_, capture.begin + 1);
  else
    push_text(vm_, subject_.substr(capture.begin, capture.end - capture.begin));
}

int Matcher::push_captures() {
  const int count = has_captures() ? now_.captures : 1;
  luaL_checkstack(vm_, count, "too many captures");
  for (int number = 0; number < count; ++number) push_capture(number);
  return count;
}

}  // namespace kahuna::gateway::redis::lua
