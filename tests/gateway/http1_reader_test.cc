// The reader of HTTP/1.1: what it understands, however it is cut, and what it refuses.
#include <gtest/gtest.h>

#include "net/codec/http/h1.h"

namespace kahuna::gateway::http {
namespace {

// Events as text: "GET /path?query v11 [name=value]", "body", "."; an error ends with "!code".
std::string read(std::string_view text, size_t piece) {
  H1Reader reader;
  std::string out, body;
  while (!text.empty()) {
    reader.add(as_bytes(text.substr(0, piece)));
    text.remove_prefix(std::min(piece, text.size()));
    for (;;) {
      auto event = reader.next();
      if (!event) return out + body + "!" + std::string(name_of(event.error().code));
      if (!*event) break;
      using Kind = H1Reader::Event::Kind;
      if ((*event)->kind == Kind::kBody) {
        body += (*event)->body;
        continue;
      }
      out += std::exchange(body, {});
      if ((*event)->kind == Kind::kEnd) {
        out += ".";
        continue;
      }
      const Head& head = (*event)->head;
      out += head.method + " " + head.path + "?" + head.query + (head.version == 10 ? " old" : "") +
             ((*event)->keeps_alive ? "" : " last");
      for (const Header& header : head.headers)
        if (header.name != "host") out += " [" + header.name + "=" + header.value + "]";
      out += "|";
    }
  }
  return out + body;
}

struct Case {
  const char *text, *events;
};

TEST(Http1Reader, ReadsRequestsHoweverTheyAreCut) {
  const Case cases[] = {
      {"GET /a?b=%20 HTTP/1.1\r\nHost: x\r\n\r\n", "GET /a?b=%20|."},
      {"GET http://x/a HTTP/1.1\r\nHost: x\r\n\r\n", "GET /a?|."},
      {"GET http://x HTTP/1.1\r\nHost: x\r\n\r\n", "GET /?|."},
      {"GET http://x?a=/b HTTP/1.1\r\nHost: x\r\n\r\n", "GET /?a=/b|."},
      {"GET / HTTP/1.2\r\nHost: x\r\n\r\n", "GET /?|."},
      {"GET / HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Close\r\n\r\n",
       "GET /? last [connection=keep-alive, Close]|."},
      {"GET / HTTP/1.1\r\nHost: x\r\nConnection: closer\r\n\r\n", "GET /? [connection=closer]|."},
      {"PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1 ;x\r\na\r\n0\r\n\r\n",
       "PUT /? [transfer-encoding=chunked]|a."},
      {"OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n", "OPTIONS *?|."},
      {"GET / HTTP/1.0\r\n\r\n", "GET /? old last|."},
      {"GET / HTTP/1.0\r\nconnection: Keep-Alive\r\n\r\n", "GET /? old [connection=Keep-Alive]|."},
      {"GET / HTTP/1.1\r\nHost:x\r\nA: \t b c \t\r\nB:\r\n\r\n", "GET /? [a=b c] [b=]|."},
      {"PUT /k HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabcGET / HTTP/1.1\r\nHost: "
       "x\r\n\r\n",
       "PUT /k? [content-length=3]|abc.GET /?|."},
      {"PUT /k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: Chunked\r\n\r\n"
       "3;x=y\r\nabc\r\nA\r\n0123456789\r\n0\r\nT: 1\r\n\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\n\r\n",
       "PUT /k? [transfer-encoding=Chunked]|abc0123456789.GET /?|."},
  };
  for (const Case& each : cases)
    for (size_t piece = 1; piece <= std::string_view(each.text).size(); ++piece)
      ASSERT_EQ(read(each.text, piece), each.events) << each.text << " in pieces of " << piece;
}

// Each of these is read in two ways by some pair of proxy and server.
TEST(Http1Reader, RefusesAmbiguousRequests) {
  const std::string start = "POST / HTTP/1.1\r\nHost: x\r\n";
  const char* const rests[] = {
      "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
      "Content-Length: 3\r\nContent-Length: 3\r\n\r\n",
      "Content-Length: 3, 3\r\n\r\n",
      "Content-Length: +3\r\n\r\n",
      "Content-Length: -3\r\n\r\n",
      "Content-Length: 0x3\r\n\r\n",
      "Content-Length: 3 \v\r\n\r\n",
      "Content-Length:\r\n\r\n",
      "Content-Length: 99999999999999999999\r\n\r\n",
      "Content-Length : 3\r\n\r\n",
      "Content-Length: 3\n\r\n\r\n",
      "Content-Length: 3\r\r\n\r\n",
      "Transfer-Encoding: gzip, chunked\r\n\r\n",
      "Transfer-Encoding: xchunked\r\n\r\n",
      "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n",
      "Transfer-Encoding:\vchunked\r\n\r\n",
      "Transfer-Encoding: chunked\r\n\r\n-1\r\n",
      "Transfer-Encoding: chunked\r\n\r\n0x1\r\n",
      "Transfer-Encoding: chunked\r\n\r\n1\r\nab\r\n",
      "Transfer-Encoding: chunked\r\n\r\n1\na\r\n",
      "Transfer-Encoding: chunked\r\n\r\n1;a\rb\r\na\r\n",
      "Transfer-Encoding: chunked\r\n\r\nfffffffffffffffff\r\n",
      "Transfer-Encoding: chunked\r\n\r\n0\r\nbad\n\r\n",
      "A: b\r\n c: folded\r\n\r\n",
      " A: b\r\n\r\n",
      ": b\r\n\r\n",
      "no colon\r\n\r\n",
      "Host: y\r\n\r\n",
  };
  for (const std::string rest : rests)
    for (const size_t piece : {size_t{1}, size_t{1000}})
      EXPECT_TRUE(read(start + rest, piece).ends_with("!invalid"))
          << rest << read(start + rest, piece);
  const char* const firsts[] = {
      "GET / HTTP/1.1\r\n\r\n",
      "GET / HTTP/2.0\r\nHost: x\r\n\r\n",
      "GET / http/1.1\r\nHost: x\r\n\r\n",
      "GET /\r\nHost: x\r\n\r\n",
      "GET  / HTTP/1.1\r\nHost: x\r\n\r\n",
      "GET /a b HTTP/1.1\r\nHost: x\r\n\r\n",
      "GE(T / HTTP/1.1\r\nHost: x\r\n\r\n",
      "GET a HTTP/1.1\r\nHost: x\r\n\r\n",
      "GET /\x01 HTTP/1.1\r\nHost: x\r\n\r\n",
      "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n",
  };
  for (const char* first : firsts) EXPECT_EQ(read(first, 1000), "!invalid") << first;
}

TEST(Http1Reader, TakesTheHostOfAnAbsoluteTarget) {
  H1Reader reader;
  reader.add(as_bytes(std::string_view("GET http://a:1/b HTTP/1.1\r\nHost: c\r\n\r\n")));
  EXPECT_EQ(reader.next().value().value().head["host"], "a:1");
}

TEST(Http1Reader, NamesTheStatusOfARefusal) {
  const std::string start = "PUT / HTTP/1.1\r\nHost: x\r\n", too_long(kHeadBytesMax, 'x');
  const std::pair<std::string, int> cases[] = {
      {"GET / HTTP/1.0\n\n", 400},
      {"GET / HTTP/1.1\r\nHost: a@b\r\n\r\n", 400},
      {start + "Transfer-Encoding: gzip\r\n\r\n", 400},
      {"GET /" + too_long, 414},
      {start + "a: " + too_long, 431},
      {start + "Transfer-Encoding: gzip, chunked\r\n\r\n", 501},
      {"GET / HTTP/2.0\r\n\r\n", 505}};
  for (const auto& [text, status] : cases) {
    H1Reader reader;
    reader.add(as_bytes(text));
    EXPECT_FALSE(reader.next()) << status;
    EXPECT_EQ(reader.refusal_status(), status);
  }
}

TEST(Http1Reader, RefusesHeadsThatAreTooLong) {
  const std::string start = "GET / HTTP/1.1\r\nHost: x\r\n";
  std::string many;
  for (size_t i = 0; i < kHeadersMax; ++i) many += "a: b\r\n";
  EXPECT_EQ(read(start + many + "\r\n", 1000), "!too-large");
  EXPECT_EQ(read(start + "a: " + std::string(kHeadBytesMax, 'x'), 1000), "!too-large");
  std::string trailers;
  for (int i = 0; i < 10'000; ++i) trailers += "a: b\r\n";
  EXPECT_TRUE(read(start + "Transfer-Encoding: chunked\r\n\r\n0\r\n" + trailers, 1000)
                  .ends_with("!too-large"));
  EXPECT_EQ(read(std::string(kHeadBytesMax + 1, 'x'), 1000), "!too-large");
  EXPECT_EQ(read(start + "a: " + std::string(kHeadBytesMax - 100, 'x') + "\r\n\r\n", 1000).size(),
            kHeadBytesMax - 100 + std::string("GET /? [a=]|.").size());
}

}  // namespace
}  // namespace kahuna::gateway::http
