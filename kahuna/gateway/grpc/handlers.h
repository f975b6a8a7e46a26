// The handlers for each kind of gRPC call. All run on the connection's loop.
#pragma once

#include <memory>

#include "kahuna/gateway/grpc/method.h"
#include "net/codec/grpc/call.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::gateway::grpc {

struct Context {
  Clock& clock;
  Scheduler& scheduler;
  Fibers& fibers;
  // Fibers of calls hold it, too: they may outlive the site.
  std::shared_ptr<compat::Operations> operations;
  node::FrontendApi& service;
  std::shared_ptr<http::Admission> admission;  // of the call; null: the node has no users
};

// One request, and one reply or a stream of them.
std::shared_ptr<Handler> handle_method(const Context& context, std::shared_ptr<Responder> responder,
                                       const Method& method);

// Many requests, each answered in a reply of its own, in any order (batch.cc).
std::shared_ptr<Handler> handle_batch(const Context& context, std::shared_ptr<Responder> responder,
                                      const Service& service);

// KeyValuer/Watch.
std::shared_ptr<Handler> handle_watches(const Context& context,
                                        std::shared_ptr<Responder> responder);

// grpc.reflection.v1.ServerReflection, and v1alpha, which is the same.
std::shared_ptr<Handler> handle_reflection(std::shared_ptr<Responder> responder);

}  // namespace kahuna::gateway::grpc
