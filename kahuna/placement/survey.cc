#include "kahuna/placement/survey.h"

#include <algorithm>
#include <array>

#include "schemas/body.h"
#include "schemas/placement_generated.h"
#include "schemas/tables.h"

namespace kahuna::placement {
namespace {

std::vector<std::string> names_in(
    const flatbuffers::Vector<flatbuffers::Offset<flatbuffers::String>>* list) {
  std::vector<std::string> names;
  for (const flatbuffers::String* each : all(list)) names.push_back(each->str());
  return names;
}

auto table_of(flatbuffers::FlatBufferBuilder& builder, const Survey::Partition& its) {
  const auto key = bytes_in(builder, its.start_key), leader = bytes_in(builder, its.leader),
             reason = bytes_in(builder, its.reason);
  const auto voters = builder.CreateVectorOfStrings(its.voters),
             learners = builder.CreateVectorOfStrings(its.learners),
             wanted = builder.CreateVectorOfStrings(its.wanted);
  return placing::CreatePartition(builder, its.id.value(), its.generation, its.start_hash, key,
                                  its.bytes, its.requests_per_second, its.factor, leader, voters,
                                  learners, wanted, its.moving, reason);
}

}  // namespace

const Survey::Partition* Survey::find(PartitionId id) const {
  const auto found = std::ranges::find(partitions, id, &Partition::id);
  return found == partitions.end() ? nullptr : &*found;
}

const Survey::Member* Survey::find(std::string_view name) const {
  const auto found = std::ranges::find(members, name, &Member::name);
  return found == members.end() ? nullptr : &*found;
}

std::string encode_page(const Survey& page, std::string_view next) {
  return make_body([&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<placing::Member>> members;
    for (const Survey::Member& each : page.members) {
      const auto name = bytes_in(builder, each.name), address = bytes_in(builder, each.address),
                 zone = bytes_in(builder, each.zone);
      members.push_back(placing::CreateMember(builder, name, address, zone, each.up, each.drained));
    }
    std::vector<flatbuffers::Offset<placing::Partition>> partitions;
    for (const Survey::Partition& each : page.partitions)
      partitions.push_back(table_of(builder, each));
    const std::vector<uint8_t> cursor(next.begin(), next.end());
    const Survey::Leaders& leaders = page.leaders;
    return placing::CreateSurveyDirect(builder, page.factor, page.balances, &members, &partitions,
                                       &cursor, leaders.together, leaders.zone.c_str(),
                                       leaders.node.c_str(), leaders.spread_for.c_str());
  });
}

Result<std::string> add_page(std::string_view bytes, Survey& survey) {
  const auto body = Body<placing::Survey>::read(bytes);
  if (!body) return fail(ErrorCode::kVersion, "the server's list of partitions is malformed");
  const placing::Survey& page = **body;
  survey.factor = page.factor();
  survey.balances = page.balances();
  survey.leaders = {page.together(), flatbuffers::GetString(page.preferred_zone()),
                    flatbuffers::GetString(page.gathering_node()),
                    flatbuffers::GetString(page.spread_for())};
  survey.members.clear();
  for (const placing::Member* each : all(page.members()))
    survey.members.push_back({text_of(each->name()), text_of(each->address()),
                              text_of(each->zone()), each->up(), each->drained()});
  for (const placing::Partition* each : all(page.partitions()))
    survey.partitions.push_back(
        {PartitionId(each->id()), each->generation(), each->start_hash(),
         text_of(each->start_key()), each->bytes(), each->requests_per_second(), each->factor(),
         text_of(each->leader()), names_in(each->voters()), names_in(each->learners()),
         names_in(each->wanted()), each->moving(), text_of(each->reason())});
  return text_of(page.next());
}

std::string bytes_text(uint64_t bytes) {
  if (bytes < 1024) return std::to_string(bytes) + " B";
  constexpr std::array kUnits{" KiB", " MiB", " GiB", " TiB"};
  size_t unit = 0;
  for (; bytes >= 1024 * 1024 && unit + 1 < kUnits.size(); ++unit) bytes /= 1024;
  return std::to_string(bytes / 1024) + "." + std::to_string(bytes % 1024 * 10 / 1024) +
         kUnits[unit];
}

}  // namespace kahuna::placement
