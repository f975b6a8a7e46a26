#include "kahuna/cli/calls/calls.h"

#include "kahuna/cli/output/text.h"
#include "runtime/reason.h"

namespace kahuna::cli {
namespace {

// By Ctrl-C in a shell, which closes the client.
constexpr std::string_view kClientClosed = "the client was closed";
bool was_interrupted(const Error& error) {
  return error.reason == Reason::kClientClosed;
}

}  // namespace

Error with_advice(Error error, const ConnectOptions& connect) {
  if (was_interrupted(error)) {
    // A verb may have put its own words first.
    std::string& text = error.text;
    if (const size_t at = text.find(kClientClosed); at != std::string::npos)
      text.replace(at, kClientClosed.size(), "interrupted");
    return error;
  }
  if (error.code == ErrorCode::kUnauthenticated)
    error.text += "\n  credentials come from --user, --token-file or --tls-cert";
  if (error.code == ErrorCode::kWrongCluster || error.code == ErrorCode::kVersion) return error;
  // Of a file on this machine: the cluster was not asked.
  const bool is_local = error.code == ErrorCode::kNotFound || error.code == ErrorCode::kIo;
  const bool is_up = error.code == ErrorCode::kNoSpace || error.code == ErrorCode::kOverloaded ||
                     error.reason == Reason::kNoLeader;
  if (status_of(error.code) != kUnavailable || is_up || is_local) return error;
  if (error.reason == Reason::kTls) {
    error.text +=
        "\n  a node answers, but TLS fails; check --tls-ca, --tls-cert and its certificate";
    return error;
  }
  std::string list;
  for (const Address& endpoint : connect.endpoints) {
    list += (list.empty() ? "" : ",") + to_string(endpoint);
  }
  error.text +=
      "\n  endpoints: " + list +
      "\n  is the cluster up? start one with 'kahuna local', or name its nodes with "
      "--endpoints or KAHUNA_ENDPOINTS\n  is each port the native one, not that of Redis or HTTP?";
  return error;
}

int status_of(ErrorCode code) {
  if (did_it_happen(code) == Happened::kUnknown) return kUnknown;
  if (code == ErrorCode::kUnauthenticated || code == ErrorCode::kDenied) return kRefused;
  if (code == ErrorCode::kInvalid || code == ErrorCode::kTooLarge) return kUsage;
  return kUnavailable;
}

int failed(const Error& error, const ConnectOptions& connect) {
  // Nothing was done, and the user has pressed Ctrl-C.
  if (error.code == ErrorCode::kClosed && was_interrupted(error)) return status_of(error.code);
  report_error(with_advice(error, connect), connect.json);
  return status_of(error.code);
}

}  // namespace kahuna::cli
