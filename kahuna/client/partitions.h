// Shows and changes a cluster's partitions (docs/guides/partitions.md). Every change names a goal, so it
// may be repeated after kUnknown.
#pragma once

#include "kahuna/client/client.h"
#include "kahuna/placement/survey.h"

namespace kahuna::client {

using placement::Survey;

void list_partitions(Client& client, Callback<void(Result<Survey>)> done);

// Starts a partition at `key`, and returns that partition. "BUCKET/" names the start of a bucket.
void split_at(Client& client, std::string_view key, Callback<void(Result<PartitionId>)> done);
// Splits a listed partition in the middle of its bytes, and returns the right half.
void halve_partition(Client& client, const Survey::Partition& partition,
                     Callback<void(Result<PartitionId>)> done);
// Merges the partition into its left neighbour. kTooLarge: it holds more than a value may.
void merge_partition(Client& client, PartitionId partition, Callback<void(Result<>)> done);

// The following calls are done when the cluster has recorded the goal. list_partitions() shows the replicas follow.

// The number of `nodes` becomes the partition's replication factor.
void move_partition(Client& client, PartitionId partition, const std::vector<std::string>& nodes,
                    Callback<void(Result<>)> done);
// Sets the cluster's factor: 1 to 9, or 0 for a replica on every member.
void set_replicas(Client& client, uint32_t factor, Callback<void(Result<>)> done);
// Sets one partition's factor; nullopt: it follows the cluster's again.
void set_replicas(Client& client, PartitionId partition, std::optional<uint32_t> factor,
                  Callback<void(Result<>)> done);
// Leaders stay together until their node is busy; in `zone` if that is not empty. kInvalid: no
// running member lies in it.
void keep_leaders_together(Client& client, std::string_view zone, Callback<void(Result<>)> done);
// Leaders are always spread over the nodes.
void spread_leaders(Client& client, Callback<void(Result<>)> done);
// A drained node stays a member, and gives up its replicas and leaders.
void set_drained(Client& client, std::string_view node, bool drained,
                 Callback<void(Result<>)> done);

}  // namespace kahuna::client
