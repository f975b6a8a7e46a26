// The request by which a command of many ordinary reads or writes names itself to the audit log.
#pragma once

#include <string>

#include "kahuna/client/client.h"
#include "schemas/kinds_generated.h"

namespace kahuna::cli {

inline client::Request audit_announcement(const std::string& command) {
  constexpr size_t kAnnouncedBytesMax = 256;
  return {.kind = static_cast<uint8_t>(wire::RequestKind::Audit),
          .key = command.substr(0, kAnnouncedBytesMax)};
}

}  // namespace kahuna::cli
