// The workloads `rest` and `grpc`: the same requests, sent through either frontend.
#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim {
struct Workload;
}

namespace kahuna::sim::http {

const Family* rest_family();
const Family* grpc_family();
// Whether the run has one of them.
bool is_drawn(const Workload& workload);
// Gives some runs TLS, REST and etcd together, which the models of rights need. The others get no TLS.
void draw_users(Spec& spec);

}  // namespace kahuna::sim::http
