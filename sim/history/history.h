// What clients asked for and what they were told, in true order: the only input of the checkers.
//
// One History belongs to one run. Whoever issues operations calls invoke() when it hands a request
// to the client library and one of complete_*() in the completion; the order of those calls is
// real-time order, so a simulated history has no clock error at all.
//
//   H1 events are numbered from 1, strictly increasing; an operation spans [invoked, completed);
//   H2 kFail means: provably did not happen and never will; everything doubtful is kInfo;
//   H3 an operation still open at the end counts as kInfo;
//   H4 a process has one operation open at a time; after kInfo its number is never used again.
//
// Values are numbers here: kBlank is the empty value, other non-negative numbers name the value
// that operation number wrote (sim/workloads/workload.h turns them into bytes and back), kGarbage is bytes
// that nobody wrote. Does not judge anything: see checker.h, and isolation.h for transactions.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"
#include "runtime/time.h"
#include "sim/history/failed_request.h"

namespace kahuna::sim {

enum class Function : uint8_t { kWrite, kDelete, kRead, kExists, kScan };
enum class Completion : uint8_t { kOpen, kOk, kFail, kInfo };

// Which thing a number names: a key, or a bucket in scans. Index into History::names().
using NameId = uint32_t;
using OperationNumber = uint32_t;
using EventNumber = uint64_t;

// A value as the history sees it.
using ValueId = int64_t;
inline constexpr ValueId kBlank = 0;
inline constexpr ValueId kNothing = -1;  // reads: no value at all (never written, or deleted)
inline constexpr ValueId kGarbage = -2;  // reads: bytes that no operation wrote

inline constexpr int64_t kNoRevision = INT64_MIN;  // the reply carried none
inline constexpr uint64_t kNoStamp = UINT64_MAX;
inline constexpr uint32_t kNoClient = UINT32_MAX;  // not known, nor what it had heard of
inline constexpr uint64_t kNoArrival = UINT64_MAX;

// The conditions of a write, all of which must hold.
struct WriteConditions {
  bool if_absent = false;
  bool if_exists = false;
  bool compare_value = false;
  bool compare_revision = false;
  ValueId value = kNothing;        // compare_value: kBlank also matches an absent key
  int64_t revision = kNoRevision;  // compare_revision: a tombstone's counts; -1 = never written
};

struct SeenItem {
  NameId key = 0;
  ValueId value = kNothing;
  int64_t revision = kNoRevision;
  uint64_t stamp = kNoStamp, version = kNoStamp;
};

// The reply of a scan: one page of one bucket.
struct SeenPage {
  std::string after;     // the page covers keys above this one ("" = from the start)
  bool complete = true;  // ... to the end of the bucket; otherwise to the last item, inclusive
  std::vector<SeenItem> items;  // ascending by key
};

// What an ok completion says. Fields that do not apply keep their defaults.
struct Reply {
  bool done = false;               // writes, deletes: took effect. exists: there is a value
  int64_t revision = kNoRevision;  // done: the new one; otherwise the one that was found
  ValueId value = kNothing;        // reads
  uint64_t stamp = kNoStamp;
  bool replayed = false;  // answered from an exactly-once record
  uint64_t version = kNoStamp;  // of what was written, or of what was found
};

// One step of a transaction over keys that hold lists of numbers.
struct Step {
  bool appends = false;  // else it reads
  NameId key = 0;
  ValueId value = kNothing;   // appended: from 0 on, and no other append to the key has it
  std::vector<ValueId> seen;  // read; empty: nothing was there
  // Read: the store has replied. Set it where nothing was there and the transaction may not end well:
  // an empty list in such a transaction says nothing without it.
  bool answered = false;
};
inline constexpr uint32_t kNoTransaction = UINT32_MAX;

class FamilyDescription;
namespace contention {
struct Transcript;
}
namespace etcd {
struct Transcript;
}
namespace records {
struct Transcript;
}
namespace redis {
struct Transcript;
}

struct Operation {
  // Null: registers, and `function` says what it does. Otherwise it does what its family says
  // (sim/workloads/family.h), whose are `writes` and `argument`, and Reply::value is any number.
  const FamilyDescription* family = nullptr;
  // Index into History::transactions(): it is a transaction, of a family or not, and has neither key
  // nor function.
  uint32_t transaction = kNoTransaction;
  bool writes = false;
  int64_t argument = 0;
  Function function = Function::kRead;
  Completion completion = Completion::kOpen;
  ErrorCode error = ErrorCode::kOk;  // of kFail and kInfo
  uint32_t process = 0;
  uint32_t client = 0;  // the client library instance it went through, or kNoClient
  uint32_t host = 0;    // the client host, and which of its arrivals this is (workload.h);
  uint64_t arrival = kNoArrival;  // kNoArrival: of the judge
  uint32_t page = 0;              // kScan and ok: index into pages()
  NameId key = 0;
  ValueId value = kNothing;  // kWrite: what it writes
  WriteConditions conditions;
  Reply reply;
  EventNumber invoked = 0;
  EventNumber completed = 0;  // 0 while open
  Time invoked_at;            // true time
  Time completed_at;

  bool is_transaction() const { return transaction != kNoTransaction; }
  bool is_register() const { return !family && !is_transaction(); }
  bool mutates() const {
    if (!is_register()) return writes;
    return function == Function::kWrite || function == Function::kDelete;
  }
  bool is_ok() const { return completion == Completion::kOk; }
  // It may have happened although no reply says so.
  bool is_doubtful() const {
    return completion == Completion::kInfo || completion == Completion::kOpen;
  }
};

class History {
 public:
  // The number of a key or bucket name; makes one up when it is new.
  NameId name(std::string_view text);
  const std::string& text(NameId id) const { return names_[id]; }
  const std::vector<std::string>& names() const { return names_; }
  // The bucket a key lies in: its text before the last '/', the whole key when there is none.
  static std::string_view bucket_of(std::string_view key);

  // Returns the operation's number. A fresh process number: next_process().
  OperationNumber invoke(Operation operation, Time now);
  void complete_ok(OperationNumber number, Reply reply, Time now);
  void complete_scan(OperationNumber number, SeenPage page, Time now);
  // Files the operation under kFail or kInfo by what the error code promises. Reads always fail.
  void complete_error(OperationNumber number, ErrorCode error, Time now);

  // A transaction, without steps yet.
  OperationNumber invoke_transaction(Operation operation, Time now);
  // All that it has done or may have done so far: if it takes effect, all of these did. May be called
  // again until it completes; a step that was refused is left out then.
  void set_steps(OperationNumber number, std::vector<Step> steps);
  // It took effect, and `seen` is what its reads were told. complete_error() ends the others.
  void complete_transaction(OperationNumber number, Time now);
  // For a checker that states a further promise as steps, in its own copy of the history.
  void add_step(OperationNumber number, Step step) {
    transactions_[operations_[number].transaction].push_back(std::move(step));
  }

  // A text for people about an operation; empty: it has none.
  void set_note(OperationNumber number, std::string text) { notes_[number] = std::move(text); }
  std::string_view note(OperationNumber number) const {
    const auto found = notes_.find(number);
    return found == notes_.end() ? std::string_view() : found->second;
  }

  // In the order of their ends. History files lack them.
  void note_failure(FailedRequest request) { failed_requests_.push_back(std::move(request)); }
  const std::vector<FailedRequest>& failed_requests() const { return failed_requests_; }

  uint32_t next_process() { return processes_++; }

  const std::vector<Operation>& operations() const { return operations_; }
  const std::vector<SeenPage>& pages() const { return pages_; }
  const std::vector<std::vector<Step>>& transactions() const { return transactions_; }
  EventNumber events() const { return events_; }

  // Monotonic clocks have leapt in this run, so that lengths of time say nothing.
  void distrust_clocks() { clocks_are_sound_ = false; }
  bool clocks_are_sound() const { return clocks_are_sound_; }

  // The whole requests and replies of the workload `etcd`, or null. History files lack them.
  etcd::Transcript* transcript() const { return transcript_.get(); }
  void attach(std::shared_ptr<etcd::Transcript> transcript) { transcript_ = std::move(transcript); }
  // Likewise of the workload `redis`.
  redis::Transcript* redis_transcript() const { return redis_transcript_.get(); }
  void attach(std::shared_ptr<redis::Transcript> its) { redis_transcript_ = std::move(its); }
  // Likewise of the workload `records`.
  records::Transcript* records_transcript() const { return records_transcript_.get(); }
  void attach(std::shared_ptr<records::Transcript> its) { records_transcript_ = std::move(its); }
  // Likewise of the workload `contention`.
  contention::Transcript* contention_transcript() const { return contention_.get(); }
  void attach(std::shared_ptr<contention::Transcript> its) { contention_ = std::move(its); }

  struct Counts {
    uint64_t invoked = 0, ok = 0, fail = 0, info = 0, writes_done = 0;
  };
  const Counts& counts() const { return counts_; }

  // One JSON object a line, in event order: docs/reference/history-format.md.
  std::string to_json_lines() const;
  // The inverse, for histories made elsewhere. kInvalid names the line.
  static Result<History> from_json_lines(std::string_view text);
  // One line for people: "#12 p3 set a/k1=7 if-absent -> done r4 [100..180]".
  std::string describe(OperationNumber number) const;

 private:
  std::vector<std::string> names_;
  std::map<std::string, NameId, std::less<>> name_ids_;
  std::vector<Operation> operations_;
  std::vector<SeenPage> pages_;
  std::vector<std::vector<Step>> transactions_;
  std::shared_ptr<etcd::Transcript> transcript_;
  std::shared_ptr<redis::Transcript> redis_transcript_;
  std::shared_ptr<records::Transcript> records_transcript_;
  std::shared_ptr<contention::Transcript> contention_;
  std::map<OperationNumber, std::string> notes_;
  std::vector<FailedRequest> failed_requests_;
  EventNumber events_ = 0;
  uint32_t processes_ = 0;
  Counts counts_;
  bool clocks_are_sound_ = true;
};

}  // namespace kahuna::sim
