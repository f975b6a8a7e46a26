// Reads and writes whole files that the user names. Every error gives the path and the system's reason.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::console {

// Returns the exact bytes. kNotFound; kTooLarge beyond `bytes_max`; kIo.
Result<std::string> read_file(const std::string& path, size_t bytes_max = size_t{4} << 30);
// The same for standard input, to its end.
Result<std::string> read_standard_input(size_t bytes_max);
// Reserves standard input for another reader: read_standard_input() then fails with kInvalid and this
// text.
void reserve_standard_input(std::string reason);
// Returns the file as decode_text() (kahuna/text/encoding.h) converts it.
Result<std::string> read_text_file(const std::string& path, size_t bytes_max = size_t{4} << 30);

// For a reader that chooses by the first bytes. "-" is standard input; the caller closes any other.
Result<int> open_input(const std::string& path);
// Both append to `content`: until it has `size` bytes or the file ends, and as read_file().
Result<> read_up_to(int file, const std::string& name, size_t size, std::string& content);
Result<std::string> read_to_end(int file, const std::string& name, size_t bytes_max,
                                std::string content = {});

// Replaces the content, or makes the file.
Result<> write_file(const std::string& path, std::string_view content);

}  // namespace kahuna::console
