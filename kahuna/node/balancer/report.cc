#include "kahuna/node/balancer/report.h"

#include "kahuna/partition/state/split_merge.h"
#include "schemas/body.h"
#include "schemas/placement_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {

std::string encode_report(const Report& report) {
  return make_body([&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<placing::Shape>> shapes;
    for (const Shape& each : report.shapes) {
      const auto descriptor = bytes_in(builder, partition::encode_descriptor(each.descriptor));
      const auto members = bytes_in(builder, as_text(raft::encode(each.configuration).view()));
      shapes.push_back(placing::CreateShape(
          builder, descriptor, each.term.value(), each.applied.value(), members, each.settled,
          each.frozen, each.bytes, each.requests, each.ephemeral_bytes));
    }
    const auto zone = bytes_in(builder, report.condition.zone);
    return placing::CreateReport(
        builder, report.node.value(), zone, report.condition.takes_replicas,
        report.condition.takes_leaders, report.completes, builder.CreateVector(shapes),
        report.load.busy_percent, report.load.ephemeral_bytes, report.load.ephemeral_bytes_max);
  });
}

std::optional<Report> decode_report(std::string_view bytes) {
  const auto body = Body<placing::Report>::read(bytes);
  if (!body) return std::nullopt;
  const placing::Report& its = **body;
  Report report{NodeId(its.node()),
                {text_of(its.zone()), its.takes_replicas(), its.takes_leaders()},
                its.completes()};
  report.load = {its.busy_percent(), its.ephemeral_bytes(), its.ephemeral_bytes_max()};
  if (!report.condition.zone.empty() && !valid_name(report.condition.zone)) return std::nullopt;
  for (const placing::Shape* each : all(its.shapes())) {
    auto descriptor = partition::decode_descriptor(view_of(each->descriptor()));
    auto members = raft::decode_configuration(as_bytes(view_of(each->configuration())));
    if (!descriptor || !members) return std::nullopt;
    report.shapes.push_back({*std::move(descriptor), Term(each->term()), Index(each->applied()),
                             *std::move(members), each->settled(), each->frozen(), each->bytes(),
                             each->requests(), each->ephemeral_bytes()});
  }
  return report;
}

std::string encode_transfer_limits(const TransferLimits& limits) {
  return make_body([&](flatbuffers::FlatBufferBuilder& builder) {
    return placing::CreateTransferLimits(builder, limits.term.value(), limits.ephemeral_bytes_max);
  });
}

std::optional<TransferLimits> decode_transfer_limits(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  const auto body = Body<placing::TransferLimits>::read(bytes);
  if (!body) return std::nullopt;
  return TransferLimits{Term((*body)->term()), (*body)->ephemeral_bytes_max()};
}

}  // namespace kahuna::node
