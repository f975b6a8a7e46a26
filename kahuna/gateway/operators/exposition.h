// Writes metrics in the text format of Prometheus, version 0.0.4. Each family appears once.
#pragma once

#include <concepts>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/node/api/latencies.h"

namespace kahuna::gateway::operators {

using Labels = std::vector<std::pair<std::string_view, std::string_view>>;

class Exposition {
 public:
  enum class Kind : uint8_t { kCounter, kGauge, kHistogram };

  // Samples follow until the next family. `help`: one line.
  void family(std::string_view name, Kind kind, std::string_view help);
  template <std::integral Number>
  void sample(Number value, const Labels& labels = {}) {
    line(name_, labels, std::to_string(value));
  }
  void sample(double value) { line(name_, {}, std::to_string(value)); }
  // A family with one sample.
  void gauge(std::string_view name, std::string_view help, auto value) {
    family(name, Kind::kGauge, help);
    sample(value);
  }
  void sample(const node::Latencies& latencies, const Labels& labels = {});

  const std::string& text() const { return text_; }

 private:
  void line(std::string_view name, const Labels& labels, std::string_view value,
            std::string_view bound = {});

  std::string name_, text_;
};

}  // namespace kahuna::gateway::operators
