// Jedis, with a pool of connections. It has no locks of its own: SET NX PX and the script that everybody copies.
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import redis.clients.jedis.AbstractPipeline;
import redis.clients.jedis.AbstractTransaction;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisProtocol;
import redis.clients.jedis.Response;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.params.ScanParams;
import redis.clients.jedis.params.SetParams;
import redis.clients.jedis.resps.ScanResult;

class Jedis {
  static final String RELEASE =
      "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";

  static void is(Object wanted, Object got) {
    if (!String.valueOf(wanted).equals(String.valueOf(got)))
      throw new AssertionError("wanted " + wanted + ", got " + got);
  }

  static void fails(String text, Runnable work) {
    try {
      work.run();
    } catch (JedisDataException error) {
      if (!error.getMessage().startsWith(text)) throw error;
      return;
    }
    throw new AssertionError("no error: " + text);
  }

  static void checkKeys(RedisClient client) throws InterruptedException {
    is("PONG", client.ping());
    is("OK", client.set("jd:a", "ü", SetParams.setParams().ex(100)));
    is("ü", client.get("jd:a"));
    is(null, client.set("jd:a", "x", SetParams.setParams().nx()));
    is(1, client.pexpire("jd:a", 50));
    Thread.sleep(200);
    is(null, client.get("jd:a"));
    client.del("jd:n");
    is(1, client.incr("jd:n"));
    is(6, client.incrBy("jd:n", 5));
    is(List.of("6"), client.mget("jd:n"));
  }

  static void checkPipeline(RedisClient client) {
    try (AbstractPipeline pipeline = client.pipelined()) {
      for (int i = 0; i < 100; i++) pipeline.set("jd:p:" + i, "" + i);
      Response<String> last = pipeline.get("jd:p:99");
      pipeline.sync();
      is("99", last.get());
    }
    Set<String> found = new TreeSet<>();
    ScanParams params = new ScanParams().match("jd:p:*").count(9);
    String cursor = ScanParams.SCAN_POINTER_START;
    do {
      ScanResult<String> page = client.scan(cursor, params);
      found.addAll(page.getResult());
      cursor = page.getCursor();
    } while (!cursor.equals(ScanParams.SCAN_POINTER_START));
    is(100, found.size());
  }

  static void checkTransaction(RedisClient client) {
    client.set("jd:t", "1");
    for (boolean changed : new boolean[] {false, true}) {
      try (AbstractTransaction transaction = client.transaction(false)) {
        transaction.watch("jd:t");
        if (changed) client.set("jd:t", "7");
        transaction.multi();
        transaction.incr("jd:t");
        is(changed ? null : List.of(2), transaction.exec());
      }
    }
    is("7", client.get("jd:t"));
  }

  static void checkLock(RedisClient client) {
    SetParams taking = SetParams.setParams().nx().px(500_000);
    is("OK", client.set("jd:lock", "me", taking));
    is(null, client.set("jd:lock", "you", taking));
    is(0, client.eval(RELEASE, List.of("jd:lock"), List.of("you")));
    is(1, client.evalsha(client.scriptLoad(RELEASE, "jd:lock"), List.of("jd:lock"), List.of("me")));
    is(false, client.exists("jd:lock"));
  }

  static void checkErrors(RedisClient client) {
    client.set("jd:text", "x");
    fails("ERR value is not an integer or out of range", () -> client.incr("jd:text"));
    fails("NOSCRIPT", () -> client.evalsha("0".repeat(40), 0));
    is("PONG", client.ping());
  }

  public static void main(String[] words) throws InterruptedException {
    for (RedisProtocol protocol : new RedisProtocol[] {RedisProtocol.RESP2, RedisProtocol.RESP3}) {
      var config = DefaultJedisClientConfig.builder().protocol(protocol).clientName("checks").timeoutMillis(60_000).build();
      try (RedisClient client =
          RedisClient.builder().hostAndPort(words[0], Integer.parseInt(words[1])).clientConfig(config).build()) {
        checkKeys(client);
        checkPipeline(client);
        checkTransaction(client);
        checkLock(client);
        checkErrors(client);
      }
    }
  }
}
