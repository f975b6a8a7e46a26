// The table of all public operations and options. Default seeds must draw each of them, so that a
// new one cannot stay outside the simulator. The test `sim_campaign` fails if they do not.
// Its seeds are too few for the rare commands of Redis, so `sim_redis` checks those.
//
// Its rows come from the server's own tables:
//   /kahuna.v1.Keys/Put     each method of kahuna.v1, of Kahuna for .NET and of etcd
//   PutRequest.if_absent    each field of a request of kahuna.v1
//   redis.getex             each command of Redis
//   native-plan.put.ttl     each operation and option of the C++ client and of scripts that the
//                           model of sim/records has
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kahuna::sim {

std::vector<std::string> public_calls();
// Why no seed draws it. Empty: seeds must.
std::string_view exemption_of_call(std::string_view call);

}  // namespace kahuna::sim
