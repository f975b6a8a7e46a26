#include "bench/cost/counted_host.h"

#include <utility>

#include "bench/cost/counts.h"
#include "kahuna/journal/journal.h"
#include "sim/world/libc_guard.h"

namespace kahuna::cost {
namespace {

struct InServer {
  // The guard searches the symbol tables when RocksDB or the allocator reads the clock.
  sim::LibcGuard::Allow unguarded;
  Counting on{true};
};

// For a callback that runs once. The destruction of its captures counts too.
template <class... Arguments>
Callback<void(Arguments...)> in_server(Callback<void(Arguments...)> callback) {
  if (!callback) return nullptr;
  return [callback = std::move(callback)](Arguments... arguments) mutable {
    const InServer scope;
    callback(std::move(arguments)...);
    callback.reset();
  };
}

class CountedFile final : public File {
 public:
  CountedFile(std::unique_ptr<File> file, bool is_journal)
      : file_(std::move(file)), is_journal_(is_journal) {}
  ~CountedFile() override {
    const Counting off(false);
    file_.reset();
  }
  void read_at(uint64_t offset, MutableByteView bytes, IoDone done) override {
    const Counting off(false);
    file_->read_at(offset, bytes, in_server(std::move(done)));
  }
  void write_at(uint64_t offset, ByteView bytes, IoDone done) override {
    if (is_journal_) add(counts.journal_bytes, bytes.size());
    const Counting off(false);
    file_->write_at(offset, bytes, in_server(std::move(done)));
  }
  void write_durably_at(uint64_t offset, ByteView bytes, IoDone done) override {
    if (is_journal_) add(counts.journal_bytes, bytes.size());
    const Counting off(false);
    file_->write_durably_at(offset, bytes, in_server(std::move(done)));
  }
  void sync(Done done) override {
    const Counting off(false);
    file_->sync(in_server(std::move(done)));
  }
  uint64_t size() const override { return file_->size(); }

 private:
  std::unique_ptr<File> file_;
  const bool is_journal_;
};

class CountedStream final : public Stream, private StreamHandler {
 public:
  explicit CountedStream(std::unique_ptr<Stream> stream) : stream_(std::move(stream)) {}
  ~CountedStream() override {
    const Counting off(false);
    stream_.reset();
  }
  void set_handler(StreamHandler* handler) override {
    const Counting off(false);
    handler_ = handler;
    stream_->set_handler(this);
  }
  size_t write(ByteView bytes) override {
    const size_t taken = (Counting(false), stream_->write(bytes));
    add(counts.sends, 1);
    add(counts.sent_bytes, taken);
    return taken;
  }
  size_t unsent_bytes() const override { return stream_->unsent_bytes(); }
  void pause_reading() override {
    const Counting off(false);
    stream_->pause_reading();
  }
  void resume_reading() override {
    const Counting off(false);
    stream_->resume_reading();
  }
  Address peer() const override { return stream_->peer(); }
  void allow_half_close(Callback<void()> on_end) override {
    const Counting off(false);
    stream_->allow_half_close(in_server(std::move(on_end)));
  }
  void end_writing() override {
    const Counting off(false);
    stream_->end_writing();
  }

 private:
  void on_data(ByteView bytes) override {
    const InServer scope;
    handler_->on_data(bytes);
  }
  void on_writable() override {
    const InServer scope;
    handler_->on_writable();
  }
  void on_closed(Error reason) override {
    const InServer scope;
    handler_->on_closed(std::move(reason));
  }

  std::unique_ptr<Stream> stream_;
  StreamHandler* handler_ = nullptr;
};

class CountedHost final : Clock, Scheduler, Disk, Network, Offload, public Host {
 public:
  explicit CountedHost(Host& host)
      : Host{this, this, this, this, this, host.random_seed}, host_(host) {}

 private:
  // Getters allocate nothing, and callgrind.py drops their instructions by name.
  Time now() const override { return host_.clock->now(); }
  WallTime wall() const override { return host_.clock->wall(); }
  TimerId call_at(Time deadline, Callback<void()> task) override {
    const Counting off(false);
    return host_.clock->call_at(deadline, in_server(std::move(task)));
  }
  void cancel(TimerId id) override {
    const Counting off(false);
    host_.clock->cancel(id);
  }

  void post(Callback<void()> task) override {
    const Counting off(false);
    host_.scheduler->post(in_server(std::move(task)));
  }
  void defer(Callback<void()> task) override {
    const Counting off(false);
    host_.scheduler->defer(in_server(std::move(task)));
  }
  void run(Callback<void()> work, Callback<void()> done) override {
    const Counting off(false);
    host_.offload->run(in_server(std::move(work)), in_server(std::move(done)));
  }

  void open(std::string path, OpenOptions options,
            Callback<void(Result<std::unique_ptr<File>>)> done) override {
    const Counting off(false);
    const bool is_journal = path.starts_with(journal::Options().dir);
    auto opened = [is_journal, done = in_server(std::move(done))](auto file) mutable {
      if (file) *file = std::make_unique<CountedFile>(std::move(*file), is_journal);
      done(std::move(file));
    };
    host_.disk->open(std::move(path), options, std::move(opened));
  }
  void rename(std::string from, std::string to, Done done) override {
    const Counting off(false);
    host_.disk->rename(std::move(from), std::move(to), in_server(std::move(done)));
  }
  void remove(std::string path, Done done) override {
    const Counting off(false);
    host_.disk->remove(std::move(path), in_server(std::move(done)));
  }
  void list(std::string dir, Callback<void(Result<std::vector<std::string>>)> done) override {
    const Counting off(false);
    host_.disk->list(std::move(dir), in_server(std::move(done)));
  }
  void make_dir(std::string path, Done done) override {
    const Counting off(false);
    host_.disk->make_dir(std::move(path), in_server(std::move(done)));
  }
  void sync_dir(std::string path, Done done) override {
    const Counting off(false);
    host_.disk->sync_dir(std::move(path), in_server(std::move(done)));
  }
  std::string native_path(std::string_view path) const override {
    return host_.disk->native_path(path);
  }

  Result<std::unique_ptr<Listener>> listen(
      const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) override {
    const Counting off(false);
    return host_.network->listen(address, [on_accept = std::move(on_accept)](auto stream) mutable {
      stream = std::make_unique<CountedStream>(std::move(stream));
      const InServer scope;
      on_accept(std::move(stream));
    });
  }
  void connect(const Address& address, Duration timeout,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override {
    const Counting off(false);
    auto connected = [done = in_server(std::move(done))](auto stream) mutable {
      if (stream) *stream = std::make_unique<CountedStream>(std::move(*stream));
      done(std::move(stream));
    };
    host_.network->connect(address, timeout, std::move(connected));
  }

  Host& host_;
};

}  // namespace

std::shared_ptr<Host> counted_host(Host& simulated) {
  return std::make_shared<CountedHost>(simulated);
}

}  // namespace kahuna::cost
