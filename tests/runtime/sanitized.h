// Whether this build has a sanitizer, which makes calls and allocations take more memory.
#pragma once

namespace kahuna::testing {

#if defined(__has_feature)
// NOLINTNEXTLINE(misc-redundant-expression)
constexpr bool kSanitized = __has_feature(address_sanitizer) || __has_feature(thread_sanitizer);
#else
constexpr bool kSanitized = false;
#endif

}  // namespace kahuna::testing
