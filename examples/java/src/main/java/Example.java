import com.google.protobuf.ByteString;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import kahuna.v1.*;

/** Takes a lock, writes a key under its token, and counts a run once although the request is sent twice. */
public class Example {
  public static void main(String[] arguments) throws InterruptedException {
    var endpoint = arguments.length > 0 ? arguments[0] : "127.0.0.1:8081";
    var channel = Grpc.newChannelBuilder(endpoint, InsecureChannelCredentials.create()).build();
    var keys = KeysGrpc.newBlockingStub(channel);
    var locks = LocksGrpc.newBlockingStub(channel);
    var transactions = TransactionsGrpc.newBlockingStub(channel);

    var hold = locks.acquire(AcquireRequest.newBuilder().setName("greeter").setWaitMs(30_000).build());
    var put = PutStep.newBuilder().setKey("greeting").setValue(ByteString.copyFromUtf8("hello from Java"));
    transactions.commit(CommitRequest.newBuilder()
        .addFences(Fence.newBuilder().setLock("greeter").setToken(hold.getToken()))
        .addWrites(Step.newBuilder().setPut(put))
        .build());
    var found = keys.get(GetRequest.newBuilder().setKey("greeting").build());
    IO.println(found.getEntry().getValue().toStringUtf8());
    locks.release(ReleaseRequest.newBuilder().setName("greeter").setOwner(hold.getOwner()).build());

    var add = AddRequest.newBuilder().setKey("runs").setRequestId(found.getWatermark() + ":" + UUID.randomUUID()).build();
    keys.add(add);
    IO.println("run " + keys.add(add).getValue());
    channel.shutdown().awaitTermination(5, TimeUnit.SECONDS);
  }
}
