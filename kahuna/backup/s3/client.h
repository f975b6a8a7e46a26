// Sends signed requests to S3. It repeats those that fail for a moment, follows redirects, and corrects
// the region, the time and expired credentials. All calls block, on any thread.
// A client is a cheap value: the process shares connections, credentials and corrections.
#pragma once

#include <memory>

#include "kahuna/backup/s3/request.h"

namespace kahuna::backup::s3 {

class Client {
 public:
  // Another thread sets the flag to end all calls. It may be null.
  explicit Client(std::shared_ptr<const std::atomic<bool>> is_cancelled)
      : is_cancelled_(std::move(is_cancelled)) {}

  // Errors: kInvalid for the settings, and those of check_response() with kIo for kUnavailable.
  Result<Response> send(const Request& request) const;
  // Returns false if the client was cancelled.
  bool pause(Duration time) const;

 private:
  std::shared_ptr<const std::atomic<bool>> is_cancelled_;
};

}  // namespace kahuna::backup::s3
