// Decides whether a response of S3 is a success, and explains the others.
#pragma once

#include "kahuna/backup/s3/request.h"
#include "kahuna/backup/s3/signature.h"

namespace kahuna::backup::s3 {

// | error        | meaning                                                  |
// | kUnavailable | another attempt may succeed                              |
// | kNotFound    | the object or the upload does not exist                  |
// | kDamaged     | this one object cannot be read or deleted                |
// | kNoSpace     | the bucket is full                                       |
// | kIo          | the bucket, the credentials or the endpoint are at fault |
Result<> check_response(const Request& request, const Response& response,
                        const Credentials& credentials);
bool refuses_credentials(const Response& response);

// The status, code and message of an <Error>: short, printable, and without the secrets.
std::string quote_error(long status, const Xml& error, const std::vector<std::string>& secrets);

}  // namespace kahuna::backup::s3
