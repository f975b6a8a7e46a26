// Redisson: a lock that is waited for, a rate limiter and a map, each shared by two clients.
import static java.util.concurrent.TimeUnit.SECONDS;

import java.time.Duration;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RMap;
import org.redisson.api.RRateLimiter;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

class RedissonObjects {
  static void is(Object wanted, Object got) {
    if (!String.valueOf(wanted).equals(String.valueOf(got)))
      throw new AssertionError("wanted " + wanted + ", got " + got);
  }

  static void checkLock(RedissonClient one, RedissonClient other) throws Exception {
    RLock mine = one.getLock("rs:lock");
    RLock theirs = other.getLock("rs:lock");
    mine.lock();
    mine.lock();
    is(2, mine.getHoldCount());
    is(false, theirs.tryLock());
    CompletableFuture<Void> waiter = CompletableFuture.runAsync(() -> {
      theirs.lock();
      theirs.unlock();
    });
    mine.unlock();
    Thread.sleep(500);
    is(false, waiter.isDone());
    mine.unlock();
    // Without the message that the release publishes, the waiter would sleep for the 10 minutes of the lease.
    waiter.get(60, SECONDS);
    is(false, mine.isLocked());
  }

  static void checkLimiter(RedissonClient one, RedissonClient other) {
    List<RRateLimiter> limiters = List.of(one.getRateLimiter("rs:limit"), other.getRateLimiter("rs:limit"));
    is(true, limiters.get(0).trySetRate(RateType.OVERALL, 10, Duration.ofMinutes(10)));
    is(false, limiters.get(1).trySetRate(RateType.OVERALL, 99, Duration.ofMinutes(10)));
    var tries = IntStream.range(0, 30).mapToObj(i -> limiters.get(i % 2).tryAcquireAsync()).toList();
    is(10, tries.stream().filter(answer -> answer.toCompletableFuture().join()).count());
    is(0, limiters.get(0).availablePermits());
    is(true, limiters.get(0).delete());

    RRateLimiter brief = one.getRateLimiter("rs:brief");
    brief.trySetRate(RateType.OVERALL, 2, Duration.ofSeconds(1));
    is(true, brief.tryAcquire(2));
    // A delayed request may begin the next window.
    is(false, IntStream.range(0, 30).allMatch(i -> brief.tryAcquire(2)));
    is(true, brief.tryAcquire(2, Duration.ofSeconds(60)));
    brief.delete();
  }

  static void checkMap(RedissonClient one, RedissonClient other) {
    RMap<String, Integer> mine = one.getMap("rs:map");
    RMap<String, Integer> theirs = other.getMap("rs:map");
    is(null, mine.put("a", 1));
    is(1, theirs.put("a", 2));
    is(2, mine.putIfAbsent("a", 3));
    is(true, mine.fastPut("b", 4));
    is(false, theirs.replace("b", 5, 6));
    is(true, theirs.replace("b", 4, 6));
    is("{a=2, b=6}", new TreeMap<>(mine));
    is(2, theirs.remove("a"));
    is("{b=6}", mine.readAllMap());
    is(true, mine.delete());
  }

  public static void main(String[] words) throws Exception {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + words[0] + ":" + words[1]).setTimeout(60_000);
    config.setLockWatchdogTimeout(600_000);
    RedissonClient one = Redisson.create(config);
    RedissonClient other = Redisson.create(config);
    try {
      checkLock(one, other);
      checkLimiter(one, other);
      checkMap(one, other);
    } finally {
      one.shutdown();
      other.shutdown();
    }
  }
}
