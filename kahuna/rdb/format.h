// The numbers of the RDB format. Redis and Valkey share those up to version 11.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kahuna::rdb {

inline constexpr uint64_t kFirstChecksumVersion = 5, kFirstValkeyVersion = 80;
inline constexpr size_t kVersionBytes = 2, kChecksumBytes = 8;
inline constexpr size_t kListpackHeadBytes = 6;
inline constexpr uint8_t kPackedEnd = 0xff;
// Flags of a stream's entry.
inline constexpr uint64_t kEntryIsDeleted = 1, kEntryHasNodeFields = 2;

enum class Encoding : uint8_t {
  kString = 0,
  kList = 1,
  kSet = 2,
  kSortedSetOfTexts = 3,
  kHash = 4,
  kSortedSet = 5,
  kModule = 7,
  kHashZipmap = 9,
  kListZiplist = 10,
  kIntset = 11,
  kSortedSetZiplist = 12,
  kHashZiplist = 13,
  kListOfZiplists = 14,
  kStream = 15,
  kHashListpack = 16,
  kSortedSetListpack = 17,
  kListOfListpacks = 18,
  kStreamWithCounts = 19,
  kSetListpack = 20,
  kStreamWithActivity = 21,  // the last shared one
  kValkeyExpiringHash = 22,
  kExpiringHash = 24,
  kExpiringHashListpack = 25,
  kStreamWithProducers = 26,
  kStreamWithReleases = 27,
  kArray = 28,
  kNamesAndListpack = 29,
  kTemplateListpack = 30,
  kNamesAndValues = 31,
  kTemplateValues = 32,
};

enum class Opcode : uint8_t {
  kFlashRecency = 107,  // this one and the next are those of Redis Enterprise
  kSlot = 121,
  kHashTemplate = 242,
  kKeyMetadata = 243,  // in Valkey: slots that are being imported
  kSlotSizes = 244,
  kFunctions = 245,
  kModuleData = 247,
  kIdleTime = 248,
  kFrequency = 249,
  kProperty = 250,
  kDatabaseSizes = 251,
  kExpiryMs = 252,
  kExpirySeconds = 253,
  kDatabase = 254,
  kEnd = 255,
};

}  // namespace kahuna::rdb
