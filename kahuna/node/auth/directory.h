// The directory holds the users and roles: one record of meta, read from the local replica.
// Each loop has one. Those of the other loops get their copies from the main loop, and confirm them by themselves.
//
//   DIR1 a replica may lag. The node trusts it only for kTrust after the leader of meta has confirmed that no later
//        record exists. It requests confirmation only while clients come or wait, so an idle cluster stays quiet;
//   DIR2 a change is answered when every loop of every connected node has applied it, or after kTimeout;
//   DIR3 a replica without users proves nothing after a start: the record may lie in the log, or on other nodes.
#pragma once

#include <functional>
#include <vector>

#include "kahuna/access/admin_command.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/operation_ids.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Directory {
 public:
  static constexpr Duration kTrust = Duration::seconds(10), kRefresh = Duration::seconds(2);
  static constexpr Duration kTimeout = Duration::seconds(1);
  using Answered = Callback<void(Response&&)>;
  using Connected = std::function<std::vector<NodeId>()>;

  struct Copy {
    access::Users users;
    Revision revision;
    bool is_complete = false;
  };

  // All outlive it. `meta` is null on the other loops.
  Directory(Host& host, Meta* meta, FrontendApi& service, Connected connected,
            bool has_root_password)
      : host_(host),
        has_root_password_(has_root_password),
        clock_(*host.clock),
        meta_(meta),
        service_(service),
        connected_(std::move(connected)),
        is_complete_(meta != nullptr) {}

  // On the main loop: sends the copy to the other loops. `done` runs when all have taken it. Empty: there are none.
  std::function<void(Copy, Callback<void()> done)> send_copy;
  void send_changed(Callback<void()> done = [] {});
  void take(const Copy& copy);

  // The local replica of meta has applied entries.
  void update();
  const access::Users& users() const { return users_; }
  Revision revision() const { return revision_; }
  struct TokenOwner {
    std::string user;        // empty: no user has that token
    int64_t expires_ms = 0;  // since 1970; 0: never
  };
  TokenOwner owner_of_token(std::string_view token) const;
  // By the members' time of day, so one wrong clock neither ends nor revives a token.
  int64_t wall_ms() const;
  bool has_passed(int64_t expires_ms) const { return expires_ms != 0 && expires_ms <= wall_ms(); }

  // DIR3. After doubt(), is_complete() is false until the leader confirms the record, or trust_own_log() finds none to come.
  void doubt() { is_complete_ = false, send_changed(); }
  // For a node that cannot have peers with users. Its replica of meta is open.
  void trust_own_log();
  bool is_complete() const { return is_complete_ || confirmed_; }

  bool is_current() const;
  // Requests the leader's confirmation when that is due. True: a client should wait() for it.
  bool refresh();
  void wait(Callback<void()> done) { waiting_.push_back(std::move(done)); }
  static Error not_current();
  // Keeps the users confirmed while the observer lives. Calls it after each change, once more a
  // second later, and each second while the users are not current. A token's expiry is a change.
  void observe(std::weak_ptr<std::function<void()>> observer);

  // Answers a kUsersRequest.
  void serve(Request&& request, Answered done);
  // On the leader of meta: the write for a kUsersRecordRequest; none for a comparison.
  Result<std::optional<partition::Command>> command(const Request& request);

 private:
  Result<> read();
  void adopt(access::Users users, Revision revision);
  void end_draft();
  void confirm();
  void release();
  void notify_observers();
  void tick();
  void list(Answered done);
  void propagate(Response written, Answered done);
  void await_revision(Revision revision, Time until, Answered done);
  void after(Duration wait, Callback<void()> task);

  Host& host_;
  const bool has_root_password_;
  bool is_ending_draft_ = false;
  std::optional<OperationIds> ids_;
  Clock& clock_;
  Meta* const meta_;
  FrontendApi& service_;
  const Connected connected_;
  access::Users users_;
  Revision revision_;
  bool is_complete_;
  std::map<std::string, TokenOwner> token_owners_;  // by digest
  std::optional<Time> confirmed_;                   // when the last confirmed request was sent
  std::optional<Time> confirming_since_;            // none: no request is open
  Time wanted_;                                     // when the last client came
  std::vector<Callback<void()>> waiting_;
  std::vector<std::weak_ptr<std::function<void()>>> observers_;  // tick() is pending unless empty
  Revision ticked_revision_;
  ptrdiff_t ticked_expiries_ = 0;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
