#include "tests/sim_judge/application_timeline.h"

namespace kahuna::sim {
namespace {

struct ApplicationHttp : TimelineTest {
  static constexpr std::string_view kChunked =
      "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";

  static std::string request(std::string_view start, std::string_view body = "") {
    return fmt::format("{} HTTP/1.1\r\nHost: h\r\nContent-Length: {}\r\n\r\n{}", start, body.size(),
                       body);
  }
  static std::string response(std::string_view body, std::string_view status = "200 OK") {
    return fmt::format("HTTP/1.1 {}\r\ncontent-length: {}\r\n\r\n{}", status, body.size(), body);
  }
  static std::string chunk(std::string_view body) {
    return fmt::format("{:x}\r\n{}\r\n", body.size(), body);
  }
  void post(const std::string& path, std::string_view body, std::string_view reply) {
    port.on_send(ada, request("POST " + path, body));
    port.on_data(response(reply));
  }

  WireCalls port = connect(kEtcdPort);
};

TEST_F(ApplicationHttp, AnApplicationsServerShowsItsNameAndItsPathsHaveNoKnownMeaning) {
  WireCalls bank(timeline, ada, "bank:80");
  bank.on_connected();
  timeline.set_place("pay.py:7");
  bank.on_send(ada, request("POST /v3/charges", "x") + request("GET /version") + request("GET /"));
  bank.on_data("HTTP/1.1 201 Created\r\nContent-Length:0\r\n\r\n");
  bank.on_data("HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n" + chunk("1") + chunk(""));
  bank.on_data("HTTP/1.0 200 OK\r\n\r\n");
  bank.on_close();
  EXPECT_EQ(lines(), (Lines{"POST bank:80/v3/charges x -> 201 Created  (pay.py:7)",
                            "GET bank:80/version -> 200 OK 1  (pay.py:7)",
                            "GET bank:80/ -> 200 OK  (pay.py:7)"}));
}

TEST_F(ApplicationHttp, ACallIsInterleavedIfAnotherProcessHasCalledSinceItsLastOne) {
  for (const Machine* caller : {&ada, &ada, &bob, &ada, &ada, &bob})
    port.on_send(*caller, request("GET /a"));
  EXPECT_EQ(report().work.at(1).successes, 2);
}

TEST_F(ApplicationHttp, EachRequestGetsItsResponseHoweverTheBytesAreSplit) {
  const std::string sent = request("PUT /a?b=1", "x") + request("HEAD /a") + request("GET /a");
  const std::string replies = "HTTP/1.1 100 Continue\r\n\r\n" + response("", "409 Conflict") +
                              std::string(kChunked) + std::string(kChunked) + chunk("on") +
                              chunk("e") + chunk("");
  for (size_t size = 1; size <= replies.size(); ++size) {
    for (size_t at = 0; at < sent.size(); at += size) port.on_send(ada, sent.substr(at, size));
    for (size_t at = 0; at < replies.size(); at += size) port.on_data(replies.substr(at, size));
    ASSERT_EQ(lines(),
              (Lines{"PUT /a?b=1 x -> 409 Conflict", "HEAD /a -> 200 OK", "GET /a -> 200 OK one"}));
    timeline.abandon(ada);
  }
}

TEST_F(ApplicationHttp, EtcdShowsDecodedKeysAndFoldsAttemptsAtALock) {
  for (const std::string id : {"1", "2", "3", "4"}) {
    post("/v3/lease/grant", "{}", R"({"ID":)" + id + "}");
    post("/v3/kv/txn",
         R"({"compare":[{"key":"YQ==","target":"CREATE","create_revision":0}],)"
         R"("success":[{"request_put":{"key":"YQ==","value":"Yg==","lease":)" +
             id + "}}]}",
         id == "4" ? R"({"succeeded":true,"responses":[{"response_put":{}}]})"
                   : R"({"header":{"revision":)" + id + "}}");
  }
  post("/v3/kv/range", R"({"key":"YQ=="})", R"({"kvs":[{"key":"YQ==","value":"Yg=="}]})");
  post("/v3/lease/keepalive", R"({"ID":4})", R"({"result":{"ID":"4"}})");
  const std::string txn = "etcd txn if create_revision(a) == 0 then put key=a value=b lease=";
  EXPECT_EQ(lines(), (Lines{"3 times in 0 ms: etcd lease/grant -> ID=1 ... ID=3; " + txn +
                                "1 -> succeeded=false (arguments vary)",
                            "etcd lease/grant -> ID=4", txn + "4 -> succeeded=true",
                            "etcd range key=a -> kvs=[{key=a value=b}]",
                            "renewal: etcd lease/keepalive ID=4 -> the lease has expired"}));
}

TEST_F(ApplicationHttp, EachEventOfAWatchGetsALine) {
  port.on_send(ada, request("POST /v3/watch"));
  port.on_data(kChunked);
  for (const std::string fields :
       {R"("created":true)", R"("header":{})", R"("events":[{"key":"YQ=="}])"})
    port.on_data(chunk(R"({"result":{)" + fields + "}}\n"));
  port.on_lost();
  EXPECT_EQ(lines(), (Lines{"etcd watch -> created=true", "watch event: events=[{key=a}]",
                            "watch -> connection lost"}));
}

TEST_F(ApplicationHttp, HandshakesAndPasswordsAreHiddenAndATimeoutShows) {
  const std::string credentials = R"({"name":"root","password":"hunter2"})";
  post("/v3/auth/authenticate", credentials, R"({"token":"t"})");
  port.on_send(ada, request("POST /v3/auth/user/add", credentials));
  wait(100);
  port.on_close();
  EXPECT_EQ(lines(), Lines{"etcd auth/user/add name=root -> timeout, outcome unknown"});
  EXPECT_EQ(work().successes, 0);
}

TEST_F(ApplicationHttp, ABodyWithoutALengthEndsWithTheConnection) {
  port.on_send(ada, "GET /a HTTP/1.0\r\n\r\n");
  port.on_data("HTTP/1.1 200 OK\r\n\r\none");
  port.on_lost();
  EXPECT_EQ(lines(), Lines{"GET /a -> 200 OK one"});
}

TEST_F(ApplicationHttp, AnotherProtocolStillCountsAsWork) {
  port.on_send(ada, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  port.on_data("frames");
  EXPECT_EQ(work().successes, 1);
}

}  // namespace
}  // namespace kahuna::sim
