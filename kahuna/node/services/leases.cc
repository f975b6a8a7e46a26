#include "kahuna/node/services/leases.h"

#include <utility>
#include <vector>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr size_t kKeysAtOnce = 32;

}  // namespace

// One page of the keys of a lease.
struct Leases::Page {
  std::string lease;
  std::vector<std::pair<std::string, uint64_t>> keys;  // with their places
  size_t next = 0, left = 0;
  bool failed = false;
};

void Leases::send(Request request, Callback<void(Response&&)> done) {
  router_.send(std::move(request), host_.clock->now() + kTimeout, std::move(done));
}

void Leases::finish(std::string lease) {
  if (windows_.try_emplace(lease, kKeysAtOnce).second) read_page(lease);
}

void Leases::retry(const std::string& lease) {
  host_.clock->call_at(host_.clock->now() + kRetryDelay,
                       lifetime_.guard([this, lease] { read_page(lease); }));
}

void Leases::read_page(const std::string& lease) {
  Request request;
  request.command.kind = partition::kLeaseShow;
  request.command.key = lease;
  request.command.body =
      make_body([](auto& builder) { return leases::CreateShow(builder, 0, /*attachments=*/true); });
  send(std::move(request), [this, lease](Response&& shown) {
    if (!shown.ok()) return retry(lease);
    const auto body = Body<leases::Shown>::read(shown.body);
    if (!body || !(*body)->ended()) {  // another node has finished it
      windows_.erase(lease);
      return;
    }
    auto page = std::make_shared<Page>(Page{.lease = lease});
    if ((*body)->keys())
      for (const leases::Key* key : *(*body)->keys())
        page->keys.emplace_back(text_of(key->bytes()), key->place());
    if (page->keys.empty()) return detach_page(page);
    page->left = page->keys.size();
    for (size_t i = windows_[lease]; i > 0; --i) delete_next_key(page);
  });
}

void Leases::delete_next_key(const std::shared_ptr<Page>& page) {
  if (page->next == page->keys.size()) return;
  const auto& [key, place] = page->keys[page->next++];
  const uint64_t id = partition::lease_id(page->lease).value_or(0);
  Request request;
  request.command.kind = partition::kLeaseDrop;
  request.command.key = key;
  request.command.operation = {id, place, service_.view().watermark()};
  request.command.body = make_body([id](auto& builder) { return leases::CreateDrop(builder, id); });
  send(std::move(request), [this, page](Response&& deleted) {
    page->failed = page->failed || !deleted.ok();
    if (--page->left > 0) return delete_next_key(page);
    if (page->failed) {
      SOMETIMES(keys_of_a_lease_are_listed_again);
      windows_[page->lease] = 1;
      return retry(page->lease);
    }
    detach_page(page);
  });
}

void Leases::detach_page(const std::shared_ptr<Page>& page) {
  Request request;
  request.command.kind = partition::kLeaseForget;
  request.command.key = page->lease;
  request.command.operation = ids_.next(service_.view().watermark());
  request.command.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<leases::Key>> keys;
    for (const auto& [key, place] : page->keys) {
      const auto bytes =
          builder.CreateVector(reinterpret_cast<const uint8_t*>(key.data()), key.size());
      keys.push_back(leases::CreateKey(builder, bytes, place));
    }
    return leases::CreateForget(builder, builder.CreateVector(keys));
  });
  // There may be more keys.
  send(std::move(request), [this, page](Response&& forgotten) {
    forgotten.ok() ? read_page(page->lease) : retry(page->lease);
  });
}

}  // namespace kahuna::node
