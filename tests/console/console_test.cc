#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"
#include "kahuna/console/setting.h"
#include "kahuna/text/encoding.h"

namespace kahuna::console {
namespace {

// What clean_setting() makes of it; "refused: " and the reason.
std::string cleaned(std::string_view typed, Setting kind = Setting::kText) {
  const Result<std::string> clean = clean_setting(typed, kind);
  return clean ? *clean : "refused: " + clean.error().text;
}

TEST(Setting, WhiteSpaceAtTheEndsIsDropped) {
  for (const char* typed : {"x", " x", "x ", "x\r", "\tx\r\n", "\xc2\xa0x", "\xef\xbb\xbfx "})
    for (const Setting kind : {Setting::kText, Setting::kNumber, Setting::kPath})
      EXPECT_EQ(cleaned(typed, kind), "x");
  EXPECT_EQ(cleaned("/a directory/x ", Setting::kPath), "/a directory/x");
  EXPECT_EQ(cleaned(" "), "");
}

TEST(Setting, ImplausibleValuesAreRefusedWithTheReason) {
  const auto refused = [](std::string_view typed, Setting kind, std::string_view why) {
    EXPECT_NE(cleaned(typed, kind).find(why), std::string::npos) << cleaned(typed, kind);
  };
  for (const char* typed : {"\"/data\"", "'/data'", "\"/data", "\xe2\x80\x9c/data\xe2\x80\x9d"}) {
    refused(typed, Setting::kPath, "has quotes around it");
    refused(typed, Setting::kText, "has quotes around it");
  }
  refused("~/data", Setting::kPath, "begins with '~'");
  refused("$HOME/data", Setting::kPath, "begins with a variable");
  refused("--loops=2", Setting::kPath,
          "was the value left out? A file or directory of that name "
          "is ./--loops=2");
  refused("--loops", Setting::kText, "was the value left out?");
  refused("a\nb", Setting::kText, "line end");
  EXPECT_EQ(cleaned("-1", Setting::kNumber), "-1");
  EXPECT_EQ(cleaned("./-x", Setting::kPath), "./-x");
}

// "é\nü" and a character beyond the first plane, as editors save it.
TEST(Encoding, ReadsTheEncodingsOfEditors) {
  const std::string text = "\xc3\xa9 = 1\n\xf0\x9f\x8c\xba\n";
  EXPECT_EQ(text::decode_text(text), text);
  EXPECT_EQ(text::decode_text("\xef\xbb\xbf" + text), text);
  EXPECT_EQ(text::decode_text("\xc3\xa9 = 1\r\n\xf0\x9f\x8c\xba\r\n"), text);
  EXPECT_EQ(text::decode_text("\xc3\xa9 = 1\r\xf0\x9f\x8c\xba\r"), text);
  const std::string little("\xff\xfe\xe9\0 \0=\0 \0001\0\r\0\n\0\x3c\xd8\x3a\xdf\n\0", 22);
  std::string big = little;
  for (size_t i = 0; i < big.size(); i += 2) std::swap(big[i], big[i + 1]);
  EXPECT_EQ(text::decode_text(little), text);
  EXPECT_EQ(text::decode_text(big), text);
  EXPECT_EQ(text::decode_text(""), "");
}

TEST(Encoding, RefusesTheRestWithTheCause) {
  const auto refused = [](std::string_view bytes, std::string_view why) {
    const Result<std::string> text = text::decode_text(bytes);
    ASSERT_FALSE(text.has_value()) << why;
    EXPECT_NE(text.error().text.find(why), std::string::npos) << text.error().text;
  };
  refused("a\nb\ncaf\xe9\n", "line 3 is not UTF-8");
  refused(std::string_view("a\0=\0", 4), "UTF-16 without a byte-order mark");
  refused(std::string_view("\xff\xfe\0\0a\0\0\0", 8), "UTF-32");
  refused(std::string_view("\xff\xfe"
                           "a",
                           3),
          "damaged UTF-16");
  refused(std::string_view("\xff\xfe\x3c\xd8", 4), "damaged UTF-16");
}

TEST(Files, ErrorsNameThePathAndTheReason) {
  const std::string dir = std::filesystem::temp_directory_path().string();
  EXPECT_EQ(read_file("/nonexistent/x").error().text,
            "cannot read /nonexistent/x: No such file or directory");
  EXPECT_EQ(read_file("/nonexistent/x").error().code, ErrorCode::kNotFound);
  EXPECT_EQ(read_file(dir).error().text, "cannot read " + dir + ": Is a directory");
  EXPECT_EQ(read_file("/dev/zero", 10).error().code, ErrorCode::kTooLarge);
  EXPECT_EQ(write_file("/nonexistent/x", "").error().text,
            "cannot write /nonexistent/x: No such file or directory");
  EXPECT_EQ(write_file("/dev/full", "x").error().code, ErrorCode::kNoSpace);
}

TEST(Files, RoundTrip) {
  std::string path = (std::filesystem::temp_directory_path() / "kahuna-file-XXXXXX").string();
  ::close(::mkstemp(path.data()));
  const std::string bytes("\xff\0\r\n", 4);
  EXPECT_TRUE(write_file(path, "something longer"));
  EXPECT_TRUE(write_file(path, bytes));
  EXPECT_EQ(read_file(path), bytes);
  EXPECT_NE(read_text_file(path).error().text.find(path + ": line 1"), std::string::npos);
  ::unlink(path.c_str());
}

// A process of its own whose standard output is `path`.
template <class Run>
[[noreturn]] void with_output_to(const char* path, Run run) {
  if (!std::freopen(path, "w", stdout)) std::abort();
  run();
  ::_exit(finish(0));
}

TEST(Output, AFailedWriteIsReportedAndReturned) {
  const auto full = ::testing::ExitedWithCode(kOutputLost);
  const char* why = "cannot write to standard output: No space left on device";
  EXPECT_EXIT(with_output_to("/dev/full", [] { print("{}\n", 1); }), full, why);
  EXPECT_EXIT(with_output_to("/dev/full", [] { write(std::string(1 << 20, 'x')); }), full, why);
  EXPECT_EXIT(with_output_to("/dev/full", [] { print("x"), flush(); }), full, why);
  EXPECT_EXIT(with_output_to("/dev/full", [] {}), ::testing::ExitedWithCode(0), "");
  EXPECT_EXIT(with_output_to("/dev/null", [] { print("x"); }), ::testing::ExitedWithCode(0), "");
}

TEST(Output, AnotherStatusStays) {
  EXPECT_EXIT(with_output_to("/dev/full",
                             [] {
                               print("x");
                               ::_exit(finish(1));
                             }),
              ::testing::ExitedWithCode(1), "cannot write");
}

TEST(Output, AClosedPipeEndsTheProcessQuietly) {
  const auto run = [] {
    int ends[2];
    if (::pipe(ends) != 0) std::abort();
    ::close(ends[0]);
    ::dup2(ends[1], STDOUT_FILENO);
    std::signal(SIGPIPE, SIG_IGN);
    print("x");
    ::_exit(finish(0));
  };
  EXPECT_EXIT(run(), ::testing::KilledBySignal(SIGPIPE), "^$");
}

TEST(Output, AMessageWithoutAReaderIsDropped) {
  const auto run = [] {
    if (!std::freopen("/dev/full", "w", stderr)) std::abort();
    print_error("{}", "lost");
    ::_exit(finish(0));
  };
  EXPECT_EXIT(run(), ::testing::ExitedWithCode(0), "");
}

TEST(Progress, SaysHowFarAndHowLong) {
  using std::chrono::seconds;
  EXPECT_EQ(progress_text(0, 400, "seeds", seconds(2)), "0 of 400 seeds (0 %), 2 s");
  EXPECT_EQ(progress_text(100, 400, "seeds", seconds(50)),
            "100 of 400 seeds (25 %), 50 s, about 2 min 30 s to go");
  EXPECT_EQ(progress_text(400, 400, "seeds", seconds(7322)), "400 of 400 seeds (100 %), 2 h 2 min");
}

TEST(Progress, IsForTerminalsOnly) {
  ::testing::internal::CaptureStderr();
  show_progress("half done");
  print_error("message\n");
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "message\n");
}

TEST(TextDecoder, GivesTheSameTextForPiecesOfAnySize) {
  const std::string lines =
      "k\xc3\xa4y,\xf0\x9f\x8c\xba\r\n\r\r\n\xef\xbb\xbf\xe2\x82\xac\n\nend\r";
  const std::string wide(
      "\xff\xfe"
      "a\0\r\0\n\0\x3c\xd8\x3a\xdf\r\0\n\0\n\0b\0\x3c\xd8\x3a\xdf",
      24);
  for (const std::string& file : {lines + lines, wide + wide.substr(2)}) {
    for (size_t size = 1; size <= file.size(); ++size) {
      text::TextDecoder decoder;
      std::string all;
      for (size_t at = 0; at < file.size(); at += size)
        all += decoder.decode(file.substr(at, size), at + size >= file.size()).value();
      EXPECT_EQ(all, text::TextDecoder().decode(file, true).value()) << size;
    }
  }
  EXPECT_EQ(text::TextDecoder().decode(lines, true), lines);
  text::TextDecoder decoder;
  ASSERT_TRUE(decoder.decode("one\r\ntwo\rthree\nf", false));
  EXPECT_TRUE(decoder.decode("our\xff", true).error().text.starts_with("line 4 "));
}

}  // namespace
}  // namespace kahuna::console
