#include "kahuna/cli/shell/session.h"

#include <signal.h>

#include <utility>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

bool are_alike(const ConnectOptions& a, const ConnectOptions& b) {
  return a.endpoints == b.endpoints && a.timeout == b.timeout && a.ephemeral == b.ephemeral &&
         a.security.settings == b.security.settings;
}

}  // namespace

std::shared_ptr<client::Client> Session::shared_client(const ConnectOptions& connect) {
  Kept& kept = are_alike(connect, connect_) ? usual_ : other_;
  if (kept.client && are_alike(connect, kept.connect)) return kept.client;
  const client::Options options = client_options(connect, ++clients_);
  kept = {.connect = connect, .client = client::Client::create(world_.host(), options)};
  // The verb's further requests fail at once, since the client is closed.
  if (closed_) kept.client->close();
  return kept.client;
}

void Session::on_signal(Callback<void(int)> task) {
  if (!task || signals_ == Signals::kEndTheProcess) return world_.on_signal(std::move(task));
  world_.on_signal([this, task = std::move(task)](int number) mutable {
    console::write_error("\n");  // behind the ^C that the terminal shows
    interrupted_ = true;
    if (number != SIGINT) ended_by_ = number;
    task(number);
  });
}

void Session::begin() {
  // One turn updates the loop's clock, which stood still at the prompt or during a program.
  world_.stop();
  world_.run();
  interrupted_ = false;
  if (signals_ == Signals::kEndTheWaiting) on_signal([this](int) { close(); });
}

void Session::end() {
  // The task that a verb had set refers to that verb.
  world_.on_signal(nullptr);
  if (std::exchange(closed_, false)) usual_ = other_ = {};
}

void Session::close() {
  closed_ = true;
  // A callback may replace them.
  for (const auto& client : {usual_.client, other_.client})
    if (client) client->close();
}

}  // namespace kahuna::cli
