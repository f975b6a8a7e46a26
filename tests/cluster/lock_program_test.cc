// `kahuna lock -- COMMAND` under signals and at a terminal, and the signals that servers inherit.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <fstream>
#include <thread>

#include "tests/cluster/ports.h"
#include "tests/cluster/shared_cluster.h"
#include "tests/cluster/terminal.h"

namespace kahuna::testing {
namespace {

// job.sh starts a worker in a session of its own. The worker ignores SIGTERM.
constexpr std::string_view kLockPrelude = R"sh(
await() { for _ in $(seq 1500); do eval "$1" && return; sleep .02; done; echo "never: $1"; exit 1; }
state() { sed -n 's/^State:.\(.\).*/\1/p' /proc/$1/status 2>/dev/null; }
parent() { sed -n 's/^PPid:.//p' /proc/$1/status; }
next_holder() {
  kahuna lock $LOCK -- sh -c 'grep -qs "^State:.[RSDT]" /proc/$(cat worker)/status && echo overlap || echo alone'
}
echo 'trap "" TERM; echo $$ >worker; exec sleep 100' >worker.sh
echo 'echo $$ >program; setsid sh worker.sh & wait' >job.sh
)sh";

class SharedLockProgram : public SharedCluster {
 protected:
  // Runs a bash script in an empty directory. $LOCK names a lock of its own.
  static Ran script(const std::string& text) {
    static int runs = 0;
    const TemporaryDirectory place;
    std::ofstream(place.path() + "/test.sh")
        << fmt::format("export KAHUNA_ENDPOINTS={} LOCK=job{}-\nPATH=$(dirname {}):$PATH\ncd {}",
                       cluster_->endpoints(), ++runs, kahuna_binary(), place.path())
        << kLockPrelude << text;
    return run_kahuna({place.path() + "/test.sh"}, "", "/bin/bash");
  }
  static void expect_output(const std::string& text, const std::string& expected) {
    const Ran ran = script(text);
    EXPECT_EQ(ran.out, expected) << text << "\n" << ran.err;
  }
  static std::vector<std::string> environment() {
    return {"KAHUNA_ENDPOINTS=" + cluster_->endpoints(), "K=" + kahuna_binary(), "PS1=ready> ",
            "HISTFILE=/dev/null"};
  }
};

TEST_F(SharedLockProgram, EndsBeforeTheNextHolderWhenKahunaIsKilled) {
  for (const char* kill : {"-KILL $!", "-KILL -- -$!", "-XCPU $!"})
    expect_output(fmt::format(R"sh(ulimit -c 0; set -m
      kahuna lock $LOCK -- sh job.sh &
      await '[ -s worker ]'; kill {}; next_holder)sh",
                              kill),
                  "alone\n");
}

TEST_F(SharedLockProgram, EndsBeforeTheNextHolderWhenTheSupervisorIsKilled) {
  expect_output(R"sh(
    kahuna lock $LOCK --ttl 4s -- sh job.sh 2>errors &
    await '[ -s worker ]'; kill -KILL $(parent $(<program))
    wait $!; echo $?; grep -c 'lock is lost' errors; next_holder)sh",
                "3\n1\nalone\n");
}

TEST_F(SharedLockProgram, EndsWithAllItsProcessesWhenTheLockIsLost) {
  expect_output(R"sh(
    kahuna lock $LOCK --ttl 4s -- sh job.sh 2>errors &
    await '[ -s worker ]'; kill -STOP $! $(<program) $(parent $(<program))
    kahuna unlock $LOCK --force; await '[ -z "$(state $(<worker))" ]'
    kill -CONT $!; wait $!; echo $?; grep -c 'lock is lost' errors)sh",
                "143\n1\n");
}

TEST_F(SharedLockProgram, ReportsALossThatOnlyTheReleaseShows) {
  const Ran ran = script("kahuna lock $LOCK --ttl 5m -- kahuna unlock $LOCK --force");
  EXPECT_EQ(ran.status, 3);
  EXPECT_NE(ran.err.find("lock was lost"), std::string::npos) << ran.err;
}

TEST_F(SharedLockProgram, KeepsTheLockWhileItIsStopped) {
  expect_output(R"sh(set -m
    kahuna lock $LOCK --ttl 4s -- sh -c 'touch began; until [ -e go ]; do sleep .02; done' &
    await '[ -e began ]'; kill -STOP -- -$!
    kahuna lock $LOCK --wait 5s -- echo overlap
    touch go; kill -CONT -- -$!; set +m; await '[ -z "$(state $!)" ]'; wait $!; echo $?)sh",
                "0\n");
}

TEST_F(SharedLockProgram, HoldsTheLockForProcessesThatItLeaves) {
  expect_output(R"sh(
    echo $(kahuna lock $LOCK -- sh -c 'setsid sh worker.sh >/dev/null 2>&1 & exit 7' 2>&1; echo $?)
    await '[ -s worker ]'; kahuna lock $LOCK --wait 0 -- echo overlap
    kill -KILL $(<worker); next_holder; rm worker
    kahuna lock $LOCK --release-on-exit -- sh -c 'sh worker.sh &'
    await '[ -s worker ]'; next_holder; kill -KILL $(<worker))sh",
                "kahuna: the program has left processes running; the lock is held until they end "
                "7\nalone\noverlap\n");
}

TEST_F(SharedLockProgram, GetsTheSignalsOfKahuna) {
  expect_output(R"sh(set -m
    echo 'for s in HUP INT QUIT USR1 USR2; do trap "echo $s >>got" $s; done; trap "exit 9" TERM
          touch got; while :; do sleep .02; done' >traps.sh
    ulimit -c 0; kahuna lock $LOCK -- sh traps.sh &
    await '[ -e got ]'
    for s in HUP INT QUIT USR1 USR2; do kill -$s $!; await "grep -q $s got"; done
    kill $!; wait $!; echo $? $(<got))sh",
                "9 HUP INT QUIT USR1 USR2\n");
}

TEST_F(SharedLockProgram, InheritsTheProcessStateOfKahuna) {
  expect_output(R"sh(
    show='grep -E ^Sig(Ign|Blk) /proc/self/status'
    for how in --default-signal --ignore-signal=HUP,INT,PIPE --block-signal=TERM,USR1; do
      diff <(env $how $show) <(env $how kahuna lock $LOCK -- $show) && echo same
    done
    env --ignore-signal=CHLD kahuna lock $LOCK -- sh -c 'exit 5'; echo $?
    echo 'cat; cat <&5' >plain; chmod +x plain; echo input | kahuna lock $LOCK -- ./plain 5<<<five
    kahuna lock $LOCK -- ./job.sh; echo $?)sh",
                "same\nsame\nsame\n5\ninput\nfive\n126\n");
}

TEST_F(SharedLockProgram, WaitsThroughIgnoredSignals) {
  expect_output(R"sh(
    kahuna lock $LOCK --ttl 5m >/dev/null
    nohup kahuna lock $LOCK -- echo ran &
    await 'kahuna locks $LOCK | grep -q waiting'; kill -HUP $!; kill -INT $!
    kahuna unlock $LOCK --force; wait $!; echo $?)sh",
                "ran\n0\n");
}

TEST_F(SharedLockProgram, DeadWaiterLeavesTheQueueThroughAnyNode) {
  for (const Address& node : cluster_->addresses())
    for (const char* kind : {"", "--ephemeral"})
      expect_output(fmt::format(R"sh(
        waiting() {{ kahuna elect $LOCK {1} --json | grep -q "\"waiting\":$1"; }}
        kahuna lock $LOCK {1} --ttl 5m >/dev/null
        kahuna lock $LOCK {1} --ttl 5m --endpoints {0} &
        await 'waiting 1'; kill -KILL $!; await 'waiting 0'
        kahuna unlock $LOCK {1} --force; kahuna lock $LOCK {1} --wait 0 -- echo free)sh",
                                to_string(node), kind),
                    "free\n");
}

// The next statement's timeout must not count from before the program.
TEST_F(SharedLockProgram, MayOutlastTheTimeoutOfTheKahunaShell) {
  expect_output(R"sh(printf '%s\n' "lock $LOCK -- sleep 3" ":put after done" ":get after" |
                     kahuna shell --timeout 2 | tail -1)sh",
                "done\n");
}

TEST_F(SharedLockProgram, IsPartOfTheShellsJob) {
  Terminal terminal({"lock", "terminal", "--", "bash", "--norc", "--noediting", "-i"},
                    environment());
  ASSERT_TRUE(terminal.await("ready> "));
  const auto start = [&](const std::string& line) {
    terminal.type(line + "\r");
    return terminal.await("began 2").has_value();
  };
  ASSERT_TRUE(start("$K lock keys -- sh -c 'echo began $((1+1))$$; read x; echo got $x; exit 4'"));
  const std::string status =
      fmt::format("/proc/{}/status", std::stoi(terminal.await("\n").value()));
  terminal.type("\x1a");
  ASSERT_TRUE(terminal.await("Stopped"));
  // Until the program has stopped too, it may read what is typed for the shell.
  for (int i = 0; i < 3000 && read_file(status).find("(stopped)") == std::string::npos; ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  terminal.type("fg; echo status $?\rline\r");
  ASSERT_TRUE(terminal.await("got line"));
  ASSERT_TRUE(terminal.await("status 4"));

  // Ctrl-C ends the script that runs the command, too.
  ASSERT_TRUE(start("bash -c '$K lock keys -- sh -c \"echo began $((1+1)); exec cat\"; exit 0'"));
  terminal.type("\x03");
  ASSERT_TRUE(terminal.await("ready> "));
  EXPECT_NE(terminal.answer("echo $?", "ready> ").find("130"), std::string::npos);

  // Another member of the pipeline reads the terminal.
  ASSERT_TRUE(
      start("$K lock keys -- sh -c 'echo began $((1+1)); exec yes' | "
            "sh -c 'head -1; read x </dev/tty; echo got $x'"));
  terminal.type("more\r");
  ASSERT_TRUE(terminal.await("got more"));
  terminal.type("exit 0\r");
  EXPECT_EQ(terminal.wait(), 0);
}

TEST_F(SharedLockProgram, IsNotStoppedWhereNoShellWouldResumeIt) {
  Terminal terminal({"lock", "no-shell", "--", "sh", "-c", "echo began; read x; exit 4"},
                    environment());
  ASSERT_TRUE(terminal.await("began"));
  terminal.type("\x1a");
  ASSERT_TRUE(terminal.await("^Z"));
  terminal.type("line\r");
  ASSERT_TRUE(terminal.await("line"));
  EXPECT_EQ(terminal.wait(), 4);
}

TEST_F(SharedLockProgram, ServersOutliveAHangupUnderNohupAndStopOnRequest) {
  for (const char* verb : {"server --listen 127.0.0.1:", "local --nodes 1 --base-port "})
    expect_output(fmt::format(R"sh(export KAHUNA_ENDPOINTS=127.0.0.1:{1}
      env --ignore-signal=HUP,INT,TERM,CHLD --block-signal=INT,TERM \
        kahuna {0}{1} --partitions 1 --data d &>log &
      await 'kahuna put k v --timeout 1 &>/dev/null'; kill -HUP $!
      kahuna get k >/dev/null && kahuna put k w >/dev/null && ! grep -q stopping log && echo serves
      kill -INT $!; wait $!; echo $?)sh",
                              verb, reserve_base_port(1)),
                  "serves\n0\n");
}

}  // namespace
}  // namespace kahuna::testing
