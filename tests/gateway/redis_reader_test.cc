#include <gtest/gtest.h>

#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/reader.h"

namespace kahuna::gateway::redis {
namespace {

using Found = Reader::Found;

std::string bulk(std::string_view arg) {
  return "$" + std::to_string(arg.size()) + "\r\n" + std::string(arg) + "\r\n";
}
std::string array(const std::vector<std::string>& args) {
  std::string text = "*" + std::to_string(args.size()) + "\r\n";
  for (const std::string& arg : args) text += bulk(arg);
  return text;
}

// Everything that a client's bytes say: "[a|b]" for a request, "(text)" for one that is too large, "!text" at damage.
std::string read_pieces(std::string_view bytes, size_t piece) {
  Reader reader;
  std::string said;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    // The reader may not keep views of what it was given.
    const std::string part(bytes.substr(at, piece));
    reader.add(as_bytes(part));
    while (true) {
      const Result<Found> found = reader.next();
      if (!found) return said + "!" + found.error().text;
      if (*found == Found::kNothing) break;
      if (*found == Found::kTooLarge) {
        said += "(" + reader.refusal() + ")";
        continue;
      }
      std::string request;
      for (const std::string_view arg : reader.args())
        request += (request.empty() ? "" : "|") + std::string(arg);
      said += "[" + request + "]";
    }
    reader.keep();
  }
  return said;
}

// RD3
std::string read_all(std::string_view bytes) {
  const std::string said = read_pieces(bytes, bytes.size());
  for (const size_t piece : {1, 2, 3, 7, 64}) EXPECT_EQ(read_pieces(bytes, piece), said) << piece;
  return said;
}

TEST(RedisReader, ReadsArraysOfBulkStrings) {
  EXPECT_EQ(read_all(array({"SET", "key", "a\r\nb"}) + array({"GET", ""})),
            "[SET|key|a\r\nb][GET|]");
  EXPECT_EQ(read_all("*0\r\n*-1\r\n" + array({"PING"})), "[PING]");
  EXPECT_EQ(read_all("*2\r\n$3\r\nGET\r\n$3\r\nke"), "");
}

TEST(RedisReader, NamesARequestThatIsRefusedAtAnyByte) {
  const std::string bytes = array({"SELECT", "3"});
  for (size_t cut = bytes.find('$'); cut < bytes.size(); ++cut) {
    Reader reader;
    reader.add(as_bytes(std::string_view(bytes).substr(0, cut)));
    ASSERT_EQ(reader.next(), Found::kNothing);
    reader.keep();
    reader.refuse("no room");
    ASSERT_EQ(reader.next(), Found::kNothing);
    reader.keep();
    reader.add(as_bytes(std::string_view(bytes).substr(cut)));
    ASSERT_EQ(reader.next(), Found::kTooLarge);
    EXPECT_EQ(reader.refused_name(), "SELECT") << cut;
  }
}

TEST(RedisReader, ReadsTypedLines) {
  EXPECT_EQ(read_all("PING\r\n\r\n  SET  a\t1 \nGET a\r\n"), "[PING][SET|a|1][GET|a]");
  EXPECT_EQ(read_all("SET a \"two words\\n\\x41\\\"\" 'it\\'s'\r\n"),
            "[SET|a|two words\nA\"|it's]");
  EXPECT_EQ(read_all("SET a \"\"\r\n"), "[SET|a|]");
}

TEST(RedisReader, EndsAtAMalformedRequest) {
  EXPECT_EQ(read_all("*x\r\n"), "!Protocol error: invalid multibulk length");
  EXPECT_EQ(read_all("*1048577\r\n"), "!Protocol error: invalid multibulk length");
  EXPECT_EQ(read_all("*1\r\n+PING\r\n"), "!Protocol error: expected '$', got '+'");
  EXPECT_EQ(read_all("*1\r\n$-1\r\n"), "!Protocol error: invalid bulk length");
  EXPECT_EQ(read_all("*1\r\n$536870913\r\n"), "!Protocol error: invalid bulk length");
  EXPECT_EQ(read_all("*1\r\n$4\r\nPINGPONG\r\n"),
            "!Protocol error: a bulk string is longer than it says");
  EXPECT_EQ(read_all("SET a \"b\r\n"), "!Protocol error: unbalanced quotes in request");
  EXPECT_EQ(read_all("SET a \"b\"c\r\n"), "!Protocol error: unbalanced quotes in request");
}

TEST(RedisReader, RefusesBrowsers) {
  EXPECT_EQ(read_all("POST / HTTP/1.1\r\nHost: x\r\n\r\nSET a 1\r\n"),
            "!Protocol error: this port does not speak HTTP");
  EXPECT_EQ(read_all("DEL /key HTTP/1.1\r\nHost: x\r\n\r\n"),
            "!Protocol error: this port does not speak HTTP");
  EXPECT_EQ(read_all("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
            "[GET|/|HTTP/1.1]!Protocol error: this port does not speak HTTP");
}

TEST(RedisReader, RefusesLinesWithoutEnd) {
  const std::string line(kLineBytesMax + 1, 'a');
  EXPECT_EQ(read_pieces(line, 4096), "!Protocol error: too big inline request");
  EXPECT_EQ(read_pieces(line + "\r\n", line.size() + 2), "!Protocol error: too big inline request");
  EXPECT_EQ(read_pieces("*1\r\n" + line, 4096), "!Protocol error: too big bulk count string");
}

// RD2
TEST(RedisReader, SkipsOversizedRequests) {
  const std::string large(kArgBytesMax + 1, 'v'), largest(kArgBytesMax, 'v');
  const std::string bytes = array({"SET", "a", large, "EX", "5"}) + array({"GET", "a"});
  const std::string said = "(ERR value is too long: 16777217 bytes, at most 16777216)[GET|a]";
  for (const size_t piece : {size_t{1000}, size_t{65'536}, bytes.size()})
    EXPECT_EQ(read_pieces(bytes, piece), said) << piece;
  EXPECT_EQ(read_pieces(array({largest}), 65'536), "[" + largest + "]");

  const std::vector<std::string> much(6, largest);
  EXPECT_EQ(read_pieces(array(much) + array({"PING"}), 65'536),
            "(ERR the command is too long: it may have 83886080 bytes)[PING]");

  std::vector<std::string> many(kArgsMax + 1, "x");
  EXPECT_EQ(read_pieces(array(many) + array({"PING"}), 65'536),
            "(ERR too many arguments: 500001, at most 500000)[PING]");
}

// RD4
TEST(RedisReader, JoinsTheBlocksOfALongRequest) {
  const std::string a(700'000, 'a'), b(900'000, 'b'), payload(kArgBytesMax + 1, 'p');
  EXPECT_TRUE(read_pieces(array({"RESTORE", a, b, payload, a, "z"}) + array({"PING"}), 65'536) ==
              "[RESTORE|" + a + "|" + b + "|" + payload + "|" + a + "|z][PING]");
}

// RD1
TEST(RedisReader, BuffersOnlyReceivedBytes) {
  Reader reader;
  const std::string begin = "*1000000\r\n$1048576\r\nabc";
  reader.add(as_bytes(begin));
  EXPECT_EQ(*reader.next(), Found::kNothing);
  reader.keep();
  EXPECT_LT(reader.kept_bytes(), 100u);

  Reader other;
  const std::string large = "*2\r\n$1000000\r\nabc";
  other.add(as_bytes(large));
  EXPECT_EQ(*other.next(), Found::kNothing);
  other.keep();
  EXPECT_GE(other.kept_bytes(), large.size());
}

TEST(RedisReader, SkipsTheRestOfARefusedRequest) {
  for (const size_t cut : {5u, 16u, 17u, 30u, 36u}) {
    const std::string whole = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$10\r\n0123456789\r\n";
    Reader reader;
    const std::string first = whole.substr(0, cut);
    reader.add(as_bytes(first));
    EXPECT_EQ(*reader.next(), Found::kNothing) << cut;
    reader.keep();
    reader.refuse("no");
    EXPECT_EQ(*reader.next(), Found::kNothing) << cut;
    reader.keep();
    const std::string rest = whole.substr(cut) + "PING\r\n";
    reader.add(as_bytes(rest));
    ASSERT_EQ(*reader.next(), Found::kTooLarge) << cut;
    EXPECT_EQ(reader.refusal(), "no");
    ASSERT_EQ(*reader.next(), Found::kRequest) << cut;
    EXPECT_EQ(reader.args(), std::vector<std::string_view>{"PING"});
  }
}

}  // namespace
}  // namespace kahuna::gateway::redis
