// A client whose calls return with the answer. It has a loop of its own, which runs during calls.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/client/counters.h"
#include "kahuna/client/partitions.h"
#include "net/loop.h"

namespace kahuna::testing {

class Caller {
 public:
  explicit Caller(std::vector<Address> endpoints)
      : loop_(*net::Loop::create({.io = net::IoBackend::kEpoll})) {
    client::Options options;
    options.endpoints = std::move(endpoints);
    client_ = client::Client::create(loop_->host(), options);
  }

  Result<std::optional<client::Value>> get(std::string_view key) {
    return wait<std::optional<client::Value>>(
        [&](auto done) { client_->get(key, std::nullopt, std::move(done)); });
  }
  // The first hundred keys.
  Result<client::Page> scan(std::string_view bucket) {
    return wait<client::Page>(
        [&](auto done) { client_->scan(bucket, "", 0, std::nullopt, std::move(done)); });
  }
  Result<client::AddReply> add(std::string_view key, int64_t amount) {
    return wait<client::AddReply>(
        [&](auto done) { client::add(*client_, key, amount, std::nullopt, std::move(done)); });
  }
  Result<PartitionId> split_at(std::string_view key) {
    return wait<PartitionId>([&](auto done) { client::split_at(*client_, key, std::move(done)); });
  }
  Result<std::string> status(const Address& node) {
    return wait<std::string>([&](auto done) { client_->status(node, std::move(done)); });
  }

 private:
  template <class T, class Begin>
  Result<T> wait(Begin begin) {
    loop_->turn(Duration());  // deadlines count from its time, which may be that of the last call
    std::optional<Result<T>> answer;
    begin([&answer](Result<T> result) { answer = std::move(result); });
    while (!answer) loop_->turn(Duration::millis(20));
    return std::move(*answer);
  }

  std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<client::Client> client_;
};

}  // namespace kahuna::testing
