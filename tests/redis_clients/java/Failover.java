// Jedis for failover.py.
import java.util.LinkedHashSet;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.exceptions.JedisException;

public class Failover {
  public static void main(String[] args) throws InterruptedException {
    var sentinels = new LinkedHashSet<HostAndPort>();
    for (int i = 1; i < args.length; i++) sentinels.add(new HostAndPort(args[0], Integer.parseInt(args[i])));
    var client = RedisSentinelClient.builder().masterName("mymaster").sentinels(sentinels).build();
    while (true) {
      try {
        System.out.println("count " + client.incr("Jedis"));
      } catch (JedisException error) {
        System.out.println(error);
      }
      Thread.sleep(20);
    }
  }
}
