// `kahuna holds`.
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class HoldsVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("holds", "list the holds that keep old versions; 'hold NAME --release' ends one",
                Scope::kCluster);
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto report = OperatorClient(world, connect).report("holds");
    if (!report) return failed(report.error(), connect);
    std::vector<std::vector<std::string>> rows{{"SINCE", "LEFT", "USER", "NAME"}};
    for (const Json& each : report->json["holds"].items)
      rows.push_back(
          {time_text(Timestamp(whole_number(each["version"]))),
           long_duration(Duration::millis(static_cast<int64_t>(whole_number(each["left_ms"])))),
           each["user"].text.empty() ? "-" : console::listed(each["user"].text),
           name_in_report(each)});
    console::write(connect.json ? report->text + "\n" : table(rows));
    return kSuccess;
  }
};

}  // namespace

std::shared_ptr<Verb> holds_verb() {
  return std::make_shared<HoldsVerb>();
}

}  // namespace kahuna::cli
