#include <gtest/gtest.h>

#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "tests/gateway/gzip_frame.h"

namespace kahuna::gateway::grpc {
namespace {

TEST(GrpcFrames, FindsMessagesInPiecesOfAnySize) {
  const std::string bytes = frame_head(3) + "abc" + frame_head(0) + frame_head(1) + "d";
  FrameReader reader;
  std::vector<std::string> found;
  for (const char& byte : bytes) {
    reader.add(as_bytes({&byte, 1}));
    while (auto message = reader.next().value()) found.push_back(message->bytes);
  }
  EXPECT_EQ(found, (std::vector<std::string>{"abc", "", "d"}));
  EXPECT_EQ(reader.kept_bytes(), 0u);
}

TEST(GrpcFrames, KeepsOnlyTheBeginningOfALongMessage) {
  FrameReader reader;
  reader.add(as_bytes(frame_head(kMessageBytesMax + 1) + std::string(100, 'a')));
  const auto cut = reader.next().value();
  ASSERT_TRUE(cut);
  EXPECT_TRUE(cut->is_cut);
  EXPECT_EQ(cut->bytes, std::string(FrameReader::kCutBytes, 'a'));
  reader.add(as_bytes(std::string(kMessageBytesMax + 1 - 100, 'a') + frame_head(1) + "b"));
  EXPECT_EQ(reader.next().value()->bytes, "b");
}

TEST(GrpcFrames, PassesALongMessageInParts) {
  FrameReader reader(kMessageBytesMax + 1);
  reader.add(as_bytes(frame_head(kMessageBytesMax + 1) + "a"));
  EXPECT_TRUE(reader.next().value()->continues);
  EXPECT_FALSE(reader.next().value());
  reader.add(as_bytes(std::string(kMessageBytesMax, 'a') + frame_head(1) + "b"));
  const auto rest = reader.next().value();
  EXPECT_FALSE(rest->continues);
  EXPECT_EQ(rest->bytes.size(), kMessageBytesMax);
  EXPECT_EQ(reader.next().value()->bytes, "b");
  reader.add(as_bytes(frame_head(kMessageBytesMax + 2) + std::string(100, 'a')));
  EXPECT_TRUE(reader.next().value()->is_cut);
}

TEST(GrpcFrames, UnpacksGzipOnlyUpToTheLimit) {
  FrameReader reader;
  for (const size_t size : {kMessageBytesMax, kMessageBytesMax + 1, 4 * kMessageBytesMax}) {
    reader.add(as_bytes(gzip_frame(std::string(size, 'a'))));
    const auto message = reader.next().value();
    ASSERT_TRUE(message);
    EXPECT_EQ(message->is_cut, size > kMessageBytesMax);
    EXPECT_TRUE(message->bytes ==
                std::string(message->is_cut ? FrameReader::kCutBytes : size, 'a'));
  }
}

TEST(GrpcFrames, UnpacksAllMembersOfGzip) {
  const std::string member = gzip_frame("abc").substr(frame_head(0).size());
  EXPECT_EQ(gunzip({.bytes = member + member}).value().bytes, "abcabc");
  EXPECT_FALSE(gunzip({.bytes = member + "rest"}));
}

TEST(GrpcFrames, RefusesDamagedGzipAndOtherCompressions) {
  for (const std::string& frame :
       {gzip_frame("abc", 1), std::string("\1\0\0\0\1a", 6), std::string("\2\0\0\0\0", 5)}) {
    FrameReader reader;
    reader.add(as_bytes(frame));
    EXPECT_FALSE(reader.next());
  }
}

TEST(GrpcFrames, ReadsTimeouts) {
  EXPECT_EQ(parse_timeout("5S"), Duration::seconds(5));
  EXPECT_EQ(parse_timeout("99999999m"), Duration::millis(99'999'999));
  EXPECT_GT(parse_timeout("99999999H"), Duration::seconds(1));
  for (const char* wrong : {"", "S", "5", "5s", "-5S", "123456789S", "5 S"})
    EXPECT_EQ(parse_timeout(wrong), std::nullopt) << wrong;
}

TEST(GrpcFrames, EncodesTextsForTrailers) {
  EXPECT_EQ(percent_encoded("100 %\n"), "100 %25%0A");
}

TEST(GrpcMessage, LeavesOutZerosAndKeepsPresence) {
  EXPECT_EQ(Writer().number(1, 0).text(2, "").number(0, 7).take(), "");
  const std::string bytes = Writer().optional_text(2, "").number(5, -1).take();
  EXPECT_EQ(bytes.size(), 2u + 11u);
  const Fields fields(bytes);
  EXPECT_EQ(fields.optional_text(2), "");
  EXPECT_EQ(fields.optional_text(3), std::nullopt);
  EXPECT_EQ(fields.number(5), -1);
}

TEST(GrpcMessage, SkipsUnknownAndOtherFields) {
  const std::string bytes =
      Writer().number(2, 7).message(23, "x").text(1, "key").take() + "\xf8\x07\x01";
  const Fields fields(bytes);
  ASSERT_TRUE(fields.is_valid());
  EXPECT_EQ(fields.text(1), "key");
  EXPECT_EQ(fields.text(2), "");
}

TEST(GrpcMessage, ReadsNothingFromDamagedBytes) {
  const std::string bytes = Writer().text(1, "key").text(2, "value").take();
  const std::string_view cut = std::string_view(bytes).substr(0, bytes.size() - 1);
  EXPECT_FALSE(Fields(cut).is_valid());
  EXPECT_EQ(Fields(cut).text(1), "");
  EXPECT_TRUE(Fields(cut).all(1).empty());
  EXPECT_EQ(Fields(cut, /*is_cut=*/true).text(1), "key");
}

}  // namespace
}  // namespace kahuna::gateway::grpc
