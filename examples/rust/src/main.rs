//! Takes a lock, writes a key under its token, and counts a run once although the request is sent twice.
//! A later release may add fields to a message, so the messages end with `..Default::default()`.
#[allow(dead_code)]
mod kahuna {
    tonic::include_proto!("kahuna.v1");
}
use kahuna::{keys_client::KeysClient, locks_client::LocksClient, transactions_client::TransactionsClient, *};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let endpoint = std::env::args().nth(1).unwrap_or("127.0.0.1:8081".into());
    let channel = tonic::transport::Channel::from_shared(format!("http://{endpoint}"))?.connect().await?;
    let mut keys = KeysClient::new(channel.clone());
    let mut locks = LocksClient::new(channel.clone());
    let mut transactions = TransactionsClient::new(channel);

    let name = String::from("greeter");
    let acquire = AcquireRequest { name: name.clone(), wait_ms: 30_000, ..Default::default() };
    let hold = locks.acquire(acquire).await?.into_inner();
    let put = PutStep { key: "greeting".into(), value: "hello from Rust".into(), ..Default::default() };
    let commit = CommitRequest {
        fences: vec![Fence { lock: name.clone(), token: Some(hold.token), ..Default::default() }],
        writes: vec![Step { step: Some(step::Step::Put(put)) }],
        ..Default::default()
    };
    transactions.commit(commit).await?;
    let found = keys.get(GetRequest { key: "greeting".into(), ..Default::default() }).await?.into_inner();
    println!("{}", String::from_utf8(found.entry.unwrap_or_default().value)?);
    locks.release(ReleaseRequest { name, owner: hold.owner, ..Default::default() }).await?;

    let request_id = format!("{}:{}", found.watermark, uuid::Uuid::new_v4());
    let add = AddRequest { key: "runs".into(), request_id, ..Default::default() };
    keys.add(add.clone()).await?;
    println!("run {}", keys.add(add).await?.into_inner().value);
    Ok(())
}
