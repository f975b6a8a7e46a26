#include "kahuna/cli/data/doctor.h"

#include <array>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/data/verbs.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Doctor final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("doctor", "check this machine and the cluster, and say how to fix each fault",
                Scope::kCluster);
    syntax.optional("part", part_, "machine | cluster; without it, both");
    data_ = environment("KAHUNA_DATA").value_or("");
    syntax.option("--data", data_, "check the disk of this directory, with a few synced writes",
                  Takes::kPath);
  }
  Result<> check() override {
    return part_.empty() ? Result<>() : one_of("the part", part_, {"machine", "cluster"});
  }

  int run(World& world, const ConnectOptions& connect) override {
    Findings findings;
    if (part_ != "cluster") examine_machine(data_, findings);
    if (part_ != "machine") examine_cluster(world, connect, findings);
    std::vector<std::vector<std::string>> rows;
    std::vector<std::string> json;
    bool is_healthy = true;
    for (const auto& [level, check, text, advice] : findings.all) {
      const char* word = std::array{"ok", "warning", "problem"}[size_t(level)];
      is_healthy = is_healthy && level != Findings::Level::kProblem;
      rows.push_back({word, check, advice.empty() ? text : text + "; " + advice});
      Object out;
      out.text("level", word).text("check", check).text("text", text).text("advice", advice);
      json.push_back(out.take());
    }
    connect.json ? print_json(Object().list("findings", json)) : console::write(table(rows));
    return is_healthy ? kSuccess : kNegative;
  }

 private:
  std::string part_, data_;
};

}  // namespace

std::shared_ptr<Verb> doctor_verb() {
  return std::make_shared<Doctor>();
}

}  // namespace kahuna::cli
