// Files: the Disk of a production host. The loop's thread only; blocking calls run on worker
// threads of its own: one for reads, two for durable writes, and one for all other changes, in order.
// So the journal's body and header share the time of one sync, as they do with io_uring.
//
// 1. A read of cached bytes completes without a thread (RWF_NOWAIT).
// 2. Every write goes to the back end or to a worker thread. Even a copy into the page cache
//    waits for a hung file system.
// 3. The descriptor (and with it the lock) is closed when the File is destroyed and no operation is
//    in flight.
#pragma once

#include <memory>
#include <string>

#include "net/poller.h"
#include "net/posix_volume.h"
#include "net/turn.h"
#include "net/workers.h"
#include "runtime/counted.h"
#include "runtime/host.h"

namespace kahuna::net {

// An open descriptor; shared by its File and by operations in flight.
struct OpenFile : Counted {
  ~OpenFile() override;
  int fd = -1;
  std::string place;  // the path that it was opened at, for errors
  uint64_t size = 0;  // as of the last completed operation
  bool direct = false;
  bool observed = true;  // the File lives
};

// One read, write or sync in flight. Owned by whoever runs it; finish() on the loop's thread.
struct FileOp {
  enum class Kind : uint8_t { kRead, kWrite, kDurableWrite, kSync };
  Kind kind;
  CountedPtr<OpenFile> file;
  uint64_t offset = 0;
  std::byte* bytes = nullptr;  // written only by kRead
  size_t size = 0;
  int64_t result = 0;  // bytes, or a negative errno value
  IoDone done;         // of all but kSync
  Done synced;         // of kSync
  size_t place = 0;    // of the back end

  void run();     // performs it, blocking; any thread; touches `result` only
  void finish();  // updates the size and calls the completion
  // Why it failed. Linux cuts a write at the limit on the size of files, and then finds the rest of
  // an unbuffered one misaligned (EINVAL): that is EFBIG.
  int error_number() const;
};

class Files final : public Disk {
 public:
  struct Options {
    std::string dir;  // "" = there is no disk: every operation fails
  };
  // Creates the directory and its parents when missing.
  static Result<std::unique_ptr<Files>> create(Options options, Poller& poller, Turn& turn,
                                               Mailbox& mailbox);
  ~Files() override;

  void open(std::string path, OpenOptions options,
            Callback<void(Result<std::unique_ptr<File>>)> done) override;
  void rename(std::string from, std::string to, Done done) override;
  void remove(std::string path, Done done) override;
  void list(std::string dir, Callback<void(Result<std::vector<std::string>>)> done) override;
  void make_dir(std::string path, Done done) override;
  void sync_dir(std::string path, Done done) override;
  std::string native_path(std::string_view path) const override;
  Volume* volume() override { return dir_fd_ >= 0 ? &volume_ : nullptr; }

  // Of the files that were opened here.
  void start(std::unique_ptr<FileOp> operation);

 private:
  Files(Options options, int dir_fd, Poller& poller, Turn& turn, Mailbox& mailbox);
  // Runs `work` on the writer thread, then hands its result to `done` on the loop.
  template <class T>
  void run(Callback<Result<T>()> work, Callback<void(Result<T>)> done);

  const Options options_;
  const int dir_fd_;
  Poller& poller_;
  Turn& turn_;
  Workers writer_;
  Workers durable_writers_;
  Workers reader_;
  PosixVolume volume_{options_.dir, reader_};
};

}  // namespace kahuna::net
