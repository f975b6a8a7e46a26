// A client for single keys over one connection, in a protocol other than the native one. 'kahuna bench'
// measures servers with it, and the simulator sends its workload through a node's frontends. Each
// protocol has a subclass, and refuses the operations that it does not offer.
//
// Lives on its host's loop.
//   PTC1 all requests of a turn are written together;
//   PTC2 a connection that has failed is not opened again: later operations fail after kPause;
//   PTC3 a write that the server may have executed ends with kUnknown, unless the server says more;
//   PTC4 an operation ends by its deadline. The connection ends too if the server sent nothing meanwhile.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/protocol_clients/point_request.h"

namespace kahuna::client {

class PointClient : public Client, private StreamHandler {
 public:
  // Connects to `endpoint`. `protocol` is its name in messages.
  PointClient(Host& host, const Options& options, Address endpoint, std::string protocol);
  ~PointClient() override;

  // False: the connection has failed.
  bool is_open() const { return !broken_; }

  void set(std::string_view key, std::string_view value, SetOptions options,
           Callback<void(Result<WriteReply>)> done) override;
  void remove(std::string_view key, std::optional<Duration> timeout,
              Callback<void(Result<WriteReply>)> done) override;
  void get(std::string_view key, std::optional<Duration> timeout,
           Callback<void(Result<std::optional<Value>>)> done) override;
  void exists(std::string_view key, std::optional<Duration> timeout,
              Callback<void(Result<ExistsReply>)> done) override;

  void scan(std::string_view bucket, std::string_view cursor, uint32_t limit,
            std::optional<Duration> timeout, Callback<void(Result<Page>)> done) override;
  void ask(Request request, Callback<void(Result<Reply>)> done) override;
  void members(std::string_view command, std::optional<Duration> timeout,
               Callback<void(Result<WriteReply>)> done) override;
  void status(const Address& endpoint, Callback<void(Result<std::string>)> done) override;
  void scrub(const Address& endpoint, std::string_view node,
             Callback<void(Result<std::string>)> done) override;
  void move_leader(PartitionId partition, std::string_view node,
                   Callback<void(Result<>)> done) override;
  void close() override;
  Watermark watermark() const override { return {}; }
  std::vector<Address> known_nodes() const override { return options_.endpoints; }

 protected:
  using Answer = Result<PointAnswer>;
  static constexpr Duration kPause = Duration::millis(100);

  virtual bool offers(const PointRequest& request) const { return (void)request, true; }
  // Encodes the request. Returns its number, which exceeds all earlier ones, or a negative number if
  // the server accepts no more.
  virtual int64_t request(const PointRequest& request) = 0;
  // Reads what the server has sent, and calls answered() for each answer. An error ends the connection.
  virtual Result<> read(ByteView bytes) = 0;
  // Appends the turn's remaining bytes to output().
  virtual void collect_output() {}
  // The caller no longer waits for this request.
  virtual void forget(int64_t number) { (void)number; }

  void answered(int64_t number, Answer answer);
  std::string& output() { return output_; }
  const Options& options() const { return options_; }
  const Address& endpoint() const { return endpoint_; }
  // The value of HTTP's header; empty without credentials.
  std::string authorization() const;

 private:
  using Done = Callback<void(Answer)>;
  struct Waiting {
    Done done;
    Time begun, deadline;
    bool writes = false;
  };

  void on_data(ByteView bytes) override;
  void on_writable() override { request_flush(); }
  void on_closed(Error reason) override;

  void begin(const PointRequest& request, Done done);
  void fail_later(Done done, Error reason);
  void request_flush();
  void flush();
  // False: a caller has destroyed this client.
  bool deliver_answers();
  void watch_time(Time deadline);
  void end_overdue();
  void break_off(const Error& reason);
  template <class T>
  void refuse(Callback<void(Result<T>)> done);

  Host& host_;
  const Options options_;
  const Address endpoint_;
  const std::string protocol_;
  std::unique_ptr<Stream> stream_;
  std::string output_;
  std::map<int64_t, Waiting> waiting_;            // by number
  std::vector<std::pair<Done, Answer>> answers_;  // not yet delivered to the callers
  std::optional<Error> broken_;
  Time last_received_;  // when the server last sent something
  TimerId timer_ = 0;
  Time timer_at_;
  bool flush_requested_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kahuna::client
