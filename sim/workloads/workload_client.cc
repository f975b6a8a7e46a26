#include <fmt/core.h>

#include <algorithm>

#include "kahuna/protocol_clients/grpc_client.h"
#include "kahuna/protocol_clients/http_client.h"
#include "kahuna/protocol_clients/redis_client.h"
#include "kahuna/client/transactions.h"
#include "runtime/check.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/registers.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

namespace {
constexpr uint64_t kValuesPerHost = 100'000'000;

using OperationDone = Callback<void(const Operation&)>;

}  // namespace

class ClientDriver::Impl final : public Issuer {
 public:
  Impl(Host& host, WorkloadState& state, std::vector<Address> endpoints, uint64_t number,
       Patience patience)
      : host_(host),
        state_(state),
        endpoints_(std::move(endpoints)),
        patience_(patience),
        number_(number),
        name_(fmt::format("c{}", number + 1)),
        random_(host.random("workload", number)) {
    for (const Family* family : families()) generators_.push_back(family->make_generator(*this));
    connect();
  }
  ~Impl() override {
    host_.clock->cancel(arrival_);
    host_.clock->cancel(replacement_);
  }

  void run() {
    if (state_.workload.rate > 0) arm_arrival();
    if (state_.workload.replace_clients.nanos() > 0) arm_replacement();
  }

  void pause() {
    host_.clock->cancel(arrival_);
    host_.clock->cancel(replacement_);
    arrival_ = replacement_ = 0;
  }
  void resume() {
    if (arrival_ == 0 && workload().rate > 0) arm_arrival();
  }
  void replace(std::vector<Address> endpoints, Duration timeout_min) {
    endpoints_ = std::move(endpoints);
    patience_.timeout = std::max(patience_.timeout, timeout_min);
    close_clients();
    connect();
  }

  void stop() {
    pause();
    is_stopped_ = true;
    for (const auto& generator : generators_) generator->stop();
  }

  void know(std::vector<Address> endpoints) { endpoints_ = std::move(endpoints); }
  void renew() {
    if (open_ == 0 && wishes_ == 0) connect();
  }

  void on_node_start(const std::string& host) {
    if (is_stopped_ || workload().rate == 0) return;
    for (size_t i = 0; i < generators_.size(); ++i)
      if (workload().shares[i] > 0) generators_[i]->on_node_start(host);
  }

  size_t open() const { return open_; }
  bool has_client(uint32_t number) const {
    return number == client_number_ || (door_ && number == door_number_);
  }

  void set_one(std::string_view key, OperationDone done) {
    registers_.write(key, fresh_value(kValuesPerHost / 2 + values_++), std::move(done));
  }
  void read(const Family* family, std::string_view key, OperationDone done) {
    for (size_t i = 0; i < generators_.size(); ++i)
      if (families()[i] == family) return generators_[i]->read(key, std::move(done));
    registers_.read(key, std::move(done));
  }
  void members(std::string_view wish, Callback<void(bool)> done) {
    ++wishes_;
    client_->members(wish, std::nullopt,
                     [this, done = std::move(done)](Result<client::WriteReply> reply) mutable {
                       --wishes_;
                       if (done) done(reply && reply->done);
                     });
  }

 private:
  const Workload& workload() const { return state_.workload; }

  void connect() {
    for (const auto& generator : generators_) generator->release_client();
    client::Options options;
    options.endpoints = endpoints_;
    options.timeout = patience_.timeout;
    options.attempt_timeout = patience_.attempt_timeout;
    if (number_ < workload().clients) {  // not the judge's
      options.in_flight_max = workload().in_flight_max;
      options.unsent_bytes_max = workload().unsent_bytes_max;
    }
    if (state_.authority) {
      options.tls = options_.tls ? options_.tls : state_.authority->context({.name = "root"});
      if (number_ % 2 == 1) options.credentials = {"root", Authority::kRootPassword};
    }
    client_number_ = state_.clients++;
    options.entity = client_number_;
    client_ = client::Client::create(host_, options);
    options_ = std::move(options);
    ephemeral_client_.reset();
    door_.reset();
    free_processes_.clear();
    open_ = wishes_ = 0;
  }

  // Connects to the front door of some node. A client of one connection: when that fails, another takes its place.
  void open_door() {
    constexpr Door kDoors[] = {Door::kNative, Door::kHttp, Door::kGrpc};
    Door door = workload().door;
    if (door == Door::kMixed) door = kDoors[number_ % std::size(kDoors)];
    if (door == Door::kNative || number_ >= workload().clients) return;
    client::Options options = options_;
    const uint16_t port = door == Door::kRedis ? kRedisPort : kHttpPort;
    for (Address& endpoint : options.endpoints) endpoint.port = port;
    options.entity = door_number_ = state_.clients++;
    if (door == Door::kGrpc)
      door_ = client::make_grpc_client(host_, options);
    else if (door == Door::kRedis)
      door_ = client::make_redis_client(host_, options);
    else
      door_ = client::make_http_client(host_, options, /*by_key=*/door_number_ % 2 == 0);
  }

  // --- arrivals ---

  void arm_arrival() {
    RandomStream random = random_.split("group", groups_++);
    uint64_t group = workload().bursts ? random.between(1, 20) : 1;
    uint64_t mean = 1'000'000'000 * workload().clients * group / workload().rate;
    Duration gap = Duration::nanos(static_cast<int64_t>(random.between(1, 2 * mean)));
    gap = gap + lull_left(state_.now() + gap);
    arrival_ = host_.clock->call_at(host_.clock->now() + gap, [this, group] { arrive(group); });
  }

  // How long the silence goes on in which `at` falls, as all clients agree.
  Duration lull_left(Time at) const {
    if (workload().lull_every == Duration()) return {};
    const int64_t every = workload().lull_every.nanos(), into = at.nanos() % every;
    const bool silent = into >= every - workload().lull_length.nanos();
    return silent ? Duration::nanos(every - into) : Duration();
  }

  void arrive(uint64_t group) {
    arrival_ = 0;
    for (uint64_t i = 0; i < group; ++i) {
      uint64_t arrival = arrivals_++;
      if (open_ >= workload().processes) continue;
      if (workload().only && !workload().only->has(name_, arrival)) continue;
      issue_drawn(arrival);
    }
    arm_arrival();
  }

  void arm_replacement() {
    auto mean = static_cast<uint64_t>(workload().replace_clients.nanos());
    RandomStream random = random_.split("replacement", replacements_++);
    Duration gap = Duration::nanos(static_cast<int64_t>(random.between(mean / 2, mean * 2)));
    polite_ = random.chance(1, 2);
    replacement_ = host_.clock->call_at(host_.clock->now() + gap, [this] { replace(); });
  }

  // Half of the clients end politely: then they tell what they know. The others vanish.
  void replace() {
    replacement_ = 0;
    if (polite_) close_clients();
    connect();
    arm_replacement();
  }

  void close_clients() {
    client_->close();
    if (ephemeral_client_) ephemeral_client_->close();
    if (door_) door_->close();
  }

  // --- one operation ---

  void issue_drawn(uint64_t arrival) {
    if (!door_ || !door_->is_open()) open_door();
    draws_ = random_.split("operation", arrival);
    const Workload& w = workload();
    uint64_t dice = w.shares.empty() ? 0 : random_.split("family", arrival).below(w.total());
    for (size_t i = 0; i < w.shares.size(); ++i) {
      if (dice < w.shares[i]) return generators_[i]->issue(arrival);
      dice -= w.shares[i];
    }
    registers_.issue(arrival);
  }

  // --- Issuer ---
  client::Client& client() override { return *client_; }
  client::Client& client_of(const Operation& op) override {
    return goes_through_door(op) ? *door_ : *client_;
  }
  bool goes_through_door(const Operation& op) const {
    return door_ && op.is_register() && op.function != Function::kScan;
  }
  // Made when it is first needed, since nodes may have moved meanwhile.
  client::Client& ephemeral_client() override {
    if (!ephemeral_client_) {
      client::Options options = options_;
      options.endpoints = client_->known_nodes();
      options.ephemeral = true;
      ephemeral_client_ = client::Client::create(host_, std::move(options));
    }
    return *ephemeral_client_;
  }
  Host& host() override { return host_; }
  const std::string& host_name() const override { return name_; }
  const std::vector<Address>& endpoints() const override { return endpoints_; }
  const client::Options& client_options() const override { return options_; }
  RandomStream& draws() override { return draws_; }
  WorkloadState& state() override { return state_; }
  ValueId fresh_value(uint64_t of_this_host) const override {
    return static_cast<ValueId>((number_ + 1) * kValuesPerHost + of_this_host);
  }
  OperationNumber begin(Operation op) override {
    prepare(op);
    return state_.requests.on_begin(state_.history.invoke(op, state_.now()));
  }
  OperationNumber begin_transaction(Operation op) override {
    prepare(op);
    return state_.requests.on_begin(state_.history.invoke_transaction(op, state_.now()));
  }
  void end_transaction(OperationNumber number, Done& done) override {
    state_.history.complete_transaction(number, state_.now());
    close(number, done);
  }
  void prepare(Operation& op) {
    if (free_processes_.empty()) {
      op.process = state_.history.next_process();
    } else {
      op.process = free_processes_.back();
      free_processes_.pop_back();
    }
    op.client = goes_through_door(op) ? door_number_ : client_number_;
    op.host = static_cast<uint32_t>(number_);
    ++open_;
  }
  void end(OperationNumber number, const Reply& reply, Done& done) override {
    state_.history.complete_ok(number, reply, state_.now());
    close(number, done);
  }
  void end(OperationNumber number, SeenPage page, Done& done) override {
    state_.history.complete_scan(number, std::move(page), state_.now());
    close(number, done);
  }
  void fail(OperationNumber number, const Error& error, Done& done) override {
    state_.history.complete_error(number, error.code, state_.now());
    note_failure(number, error);
    close(number, done);
  }
  void give_up(OperationNumber number, const Error& error, Done& done) override {
    state_.history.complete_error(number, error.code, state_.now());
    close(number, done);
  }
  void note_failure(OperationNumber number, const Error& error) {
    History& history = state_.history;
    const Operation& op = history.operations()[number];
    const std::string_view note = history.note(number);
    FailedRequest failed{
        .request = note.empty() ? history.describe(number) : std::string(note),
        .error = error,
        .began = op.invoked_at,
        .ended = op.completed_at,
        .timeout = std::min(patience_.timeout, client::TransactionOptions().timeout),
        .names_a_version = op.family == snapshots_family() && !op.writes && op.argument != 0};
    if (!goes_through_door(op) || describe_frontend_error(failed))
      history.note_failure(std::move(failed));
  }
  // For the clients of kahuna/protocol_clients. False: the client cannot express the request.
  bool describe_frontend_error(FailedRequest& failed) const {
    Error& error = failed.error;
    failed.api = workload().door == Door::kRedis ? Api::kRedis : Api::kHttp;
    failed.timeout = failed.api == Api::kRedis ? Duration() : patience_.timeout;
    if (error.text.starts_with("no answer from")) {
      // The timeout of its oldest request may end the whole connection.
      error.code = ErrorCode::kTimeout;
      failed.timeout = patience_.timeout;
      failed.began = std::min(failed.began, failed.ended - patience_.timeout);
    } else if (!door_->is_open()) {
      error.text.insert(0, "no reply: ");
    } else if (failed.api == Api::kHttp && did_it_happen(error.code) == Happened::kNo &&
               may_retry(error.code) != Retry::kNever) {
      error.text.insert(0, "MustRetry: ");
    }
    return !error.text.contains("the only workloads are");
  }
  void close(OperationNumber number, Done& done) {
    const Operation op = state_.history.operations()[number];  // `done` may add to the history
    if (op.client >= client_number_) {  // else of one that was replaced, and with it what was open
      --open_;
      if (op.completion != Completion::kInfo) free_processes_.push_back(op.process);
    }
    if (done) done(op);
  }

  Host& host_;
  WorkloadState& state_;
  std::vector<Address> endpoints_;
  Patience patience_;
  const uint64_t number_;
  const std::string name_;
  const RandomStream random_;
  RandomStream draws_;  // of the operation being issued
  uint64_t groups_ = 0, arrivals_ = 0, replacements_ = 0, values_ = 0;
  bool polite_ = false;  // the next client that is replaced says good-bye
  bool is_stopped_ = false;
  client::Options options_;
  std::unique_ptr<client::Client> client_, ephemeral_client_;
  std::unique_ptr<client::PointClient> door_;
  uint32_t client_number_ = 0, door_number_ = 0;
  std::vector<uint32_t> free_processes_;
  size_t open_ = 0, wishes_ = 0;
  TimerId arrival_ = 0, replacement_ = 0;
  RegistersGenerator registers_{*this};
  std::vector<std::unique_ptr<Generator>> generators_;  // in the order of families()
};

ClientDriver::ClientDriver(Host& host, WorkloadState& state, std::vector<Address> endpoints,
                           uint64_t number, Patience patience)
    : impl_(std::make_unique<Impl>(host, state, std::move(endpoints), number, patience)) {}
ClientDriver::~ClientDriver() = default;
void ClientDriver::run() {
  impl_->run();
}
void ClientDriver::know(std::vector<Address> endpoints) {
  impl_->know(std::move(endpoints));
}
void ClientDriver::renew() {
  impl_->renew();
}
void ClientDriver::on_node_start(const std::string& host) {
  impl_->on_node_start(host);
}
void ClientDriver::pause() {
  impl_->pause();
}
void ClientDriver::resume() {
  impl_->resume();
}
void ClientDriver::replace(std::vector<Address> endpoints, Duration timeout_min) {
  impl_->replace(std::move(endpoints), timeout_min);
}
void ClientDriver::stop() {
  impl_->stop();
}
size_t ClientDriver::open_operations() const {
  return impl_->open();
}
bool ClientDriver::has_client(uint32_t number) const {
  return impl_->has_client(number);
}
void ClientDriver::set(std::string_view key, Callback<void(const Operation&)> done) {
  impl_->set_one(key, std::move(done));
}
client::Client& ClientDriver::client() {
  return static_cast<Issuer&>(*impl_).client();
}
void ClientDriver::members(std::string_view wish, Callback<void(bool)> done) {
  impl_->members(wish, std::move(done));
}
void ClientDriver::read(const Family* family, std::string_view key,
                        Callback<void(const Operation&)> done) {
  impl_->read(family, key, std::move(done));
}

}  // namespace kahuna::sim
