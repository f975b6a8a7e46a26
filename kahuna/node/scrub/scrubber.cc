#include "kahuna/node/scrub/scrubber.h"

#include <algorithm>
#include <utility>

#include "kahuna/text/writer.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

class Scrubber::Worker final : public Actor<Scrub> {
 public:
  explicit Worker(Scrubber& scrubber) : scrubber_(scrubber) {}
  Result<> receive(Suspend suspend, Scrub) override {
    scrubber_.run(suspend);
    return {};
  }

 private:
  Scrubber& scrubber_;
};

void Scrubber::open(Fibers& fibers, Duration interval) {
  actors_.emplace(fibers, [](const std::string&, const Error&) {});
  worker_ = actors_->spawn<Scrub>("scrub", {}, [this] { return std::make_unique<Worker>(*this); });
  interval_ = interval;
  arm(interval_);
}

void Scrubber::arm(Duration wait) {
  timer_.cancel();
  if (interval_ == Duration()) return;
  timer_.start_after(wait,
                     [this] { begin(host_.clock->now() - compared_at_ >= kComparisonPause); });
}

void Scrubber::begin(bool compares) {
  if (std::exchange(running_, true)) return;
  compares_ = compares;
  compared_ = {};
  timer_.cancel();
  ++number_;
  bytes_ = repaired_ = 0;
  damaged_.clear();
  left_over_ = false;
  CHECK(worker_.tell(Scrub{}).has_value());
}

void Scrubber::run(Suspend suspend) {
  if (compares_) compare_replicas(suspend);
  scrub_journals(suspend);
  scrub_engine(suspend);
  running_ = false;
  SOMETIMES(node_scrubbed);
  arm(left_over_ ? std::min(interval_, kSoon) : interval_);
}

void Scrubber::compare_replicas(Suspend suspend) {
  compared_ = comparison_.run(suspend);
  compared_at_ = host_.clock->now();
  for (const std::string& text : compared_.differences) {
    hooks_.on_difference(text);
    damaged_.push_back(text);
  }
}

void Scrubber::scrub_journals(Suspend suspend) {
  for (size_t loop = 0; loop < hooks_.loops(); ++loop) {
    journal::ScrubReport report = hooks_.scrub_journal(suspend, loop);
    bytes_ += report.bytes;
    repaired_ += report.repaired;
    left_over_ |= report.repaired < report.damaged.size();
    for (std::string& text : report.damaged) {
      hooks_.on_damage("the log: " + text);
      damaged_.push_back(std::move(text));
    }
    if (report.damaged.empty()) continue;
    SOMETIMES(node_scrub_finds_damage_in_a_journal);
    hooks_.on_damage(
        "the log: " + std::to_string(report.repaired) + " of " +
        std::to_string(report.damaged.size()) + " damaged segments were rewritten" +
        (report.repaired < report.damaged.size() ? "; the others are tried again" : ""));
  }
}

void Scrubber::scrub_engine(Suspend suspend) {
  auto read = hooks_.scrub_engine(suspend);
  if (read) {
    bytes_ += *read;
    return;
  }
  damaged_.push_back(read.error().text);
  if (read.error().code != ErrorCode::kDamaged)
    return hooks_.on_damage("the store cannot be verified: " + read.error().text);
  SOMETIMES(node_scrub_finds_damage_in_the_engine);
  hooks_.on_damage("the store: " + read.error().text);
  suspend.sleep_until(host_.clock->now() + kTellFirst);
  hooks_.on_engine_rotten(read.error());
}

std::string Scrubber::to_json(const std::string& node) const {
  text::Object out;
  out.text("name", node)
      .number("scrub", number_)
      .truth("running", running_)
      .number("bytes", bytes_);
  out.number("compared", compared_.compared).number("not_compared", compared_.incomplete);
  return out.values("damaged", damaged_).number("repaired", repaired_).take();
}

}  // namespace kahuna::node
