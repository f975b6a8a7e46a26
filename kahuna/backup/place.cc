#include "kahuna/backup/place.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/engine/retries.h"
#include "kahuna/engine/rocks_engine.h"

namespace kahuna::backup {
namespace {

std::unexpected<Error> failure_of(std::error_code code, const std::string& action) {
  return fail(code.value() == ENOENT ? ErrorCode::kNotFound : ErrorCode::kIo,
              "cannot " + action + ": " + code.message());
}

Result<> sync_path(const std::string& path) {
  const OpenFile file(std::fopen(path.c_str(), "re"));
  if (!file || fsync(fileno(file.get())) != 0) return system_failure("sync " + path);
  return {};
}

}  // namespace

std::unexpected<Error> system_failure(const std::string& action) {
  return failure_of({errno, std::generic_category()}, action);
}

Result<std::vector<std::string>> names_in(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code code;
  for (std::filesystem::directory_iterator each(directory, code), end; !code && each != end;
       each.increment(code))
    names.push_back(each->path().filename());
  if (code) return failure_of(code, "list " + directory);
  std::ranges::sort(names);
  return names;
}

Result<> make_directories(const std::string& path) {
  std::error_code code;
  const bool is_new = std::filesystem::create_directories(path, code);
  if (!code && is_new) std::filesystem::permissions(path, std::filesystem::perms::owner_all, code);
  if (code) return failure_of(code, "make the directory " + path);
  return is_new ? sync_path(path + "/..") : Result<>();
}

Result<> move_durably(const std::string& from, const std::string& to) {
  if (std::rename(from.c_str(), to.c_str()) != 0) return system_failure("rename " + from);
  return sync_path(std::filesystem::path(to).parent_path());
}

void remove_tree(const std::string& path) {
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
}

Result<> copy_engine(const std::string& from, const std::string& to, bool links) {
  ASSIGN_OR_RETURN(const auto names, names_in(from));
  RETURN_IF_ERROR(make_directories(to));
  for (const std::string& name : names) {
    const std::string source = from + "/" + name, target = to + "/" + name;
    if (links && name.ends_with(".sst") && link(source.c_str(), target.c_str()) == 0) continue;
    std::error_code code;
    std::filesystem::copy_file(source, target, code);
    if (code) return failure_of(code, "copy " + source);
    RETURN_IF_ERROR(sync_path(target));
  }
  return sync_path(to);
}

Result<std::unique_ptr<Place>> Place::open(const std::string& path) {
  ASSIGN_OR_RETURN(auto loop, net::Loop::create({.io = net::IoBackend::kEpoll, .data_dir = path}));
  return std::make_unique<Place>(std::move(loop));
}

Result<> Place::run(const std::function<Result<>(Suspend)>& task) {
  std::optional<Result<>> result;
  fibers_.spawn("place", [&](Suspend s) {
    result.emplace(task(s));
    loop_->stop();
  });
  while (!result) loop_->run();
  return *result;
}

Result<> Place::load_identity(const std::string& name) {
  return run([&](Suspend s) -> Result<> {
    ASSIGN_OR_RETURN(identity_, node::Identity::load(s, host(), name, /*loops=*/1));
    return {};
  });
}

Result<> Place::create_journal() {
  return run([&](Suspend s) -> Result<> {
    ASSIGN_OR_RETURN(journal_, journal::Journal::open(s, host(), fibers_, {}, [](const Error&) {}));
    return {};
  });
}

Result<> Place::open_engine(bool is_rocks) {
  return run([&](Suspend s) -> Result<> {
    engine::RocksOptions options;
    options.limits_write_rate = false;  // no client waits for this journal
    ASSIGN_OR_RETURN(engine_, is_rocks ? engine::open_rocks_engine(s, host(), fibers_, options)
                                       : engine::open_memory_engine(s, host(), fibers_));
    return {};
  });
}

Result<> Place::write(const engine::WriteBatch& batch) {
  return run(
      [&](Suspend s) { return engine::write_with_retries(s, *host().clock, *engine_, batch); });
}

Result<> Place::flush() {
  return run([&](Suspend s) { return engine::flush_with_retries(s, *host().clock, *engine_); });
}

void put_record(engine::WriteBatch& batch, std::string_view position,
                const partition::RecordRow& record, Index index) {
  std::string row, value;
  partition::make_record_row(position, record.version, index, 0, row);
  partition::make_record_value(record, value);
  batch.put(row, value);
}

}  // namespace kahuna::backup
