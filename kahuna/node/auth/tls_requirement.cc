#include "kahuna/node/auth/tls_requirement.h"

#include "kahuna/node/cluster/marker_file.h"
#include "net/codec/tls_optional.h"

namespace kahuna::node {
namespace {

constexpr const char* kTlsMarker = "tls.required";

}  // namespace

Result<> TlsRequirement::open(Suspend s) {
  if (security_.tls && !security_.plain) return {};
  ASSIGN_OR_RETURN(is_marked_, has_marker(s, *host_.disk, kTlsMarker));
  if (is_marked_ && !security_.tls)
    return fail(
        ErrorCode::kInvalid,
        "this cluster requires TLS; start the node with --tls-cert, --tls-key and --tls-ca");
  if (is_marked_) security_.plain->forbid();
  return {};
}

void TlsRequirement::update() {
  if (!security_.plain || is_marked_ || meta_.state() == nullptr) return;
  const auto setting = meta_.read(std::string("__kahuna:setting:").append(kTlsRequiredSetting));
  if (!setting || !*setting) return;
  security_.plain->forbid();
  is_marked_ = true;
  // After a failure, as on a full disk, the next update tries again.
  fibers_.spawn("require TLS", [this](Suspend s) {
    is_marked_ = create_marker(s, *host_.disk, kTlsMarker).has_value();
  });
}

}  // namespace kahuna::node
