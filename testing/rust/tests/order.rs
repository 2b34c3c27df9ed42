use rskafka::client::partition::{Compression, UnknownTopicHandling};
use rskafka::client::ClientBuilder;
use rskafka::record::Record;
use weir_testing::Weir;

#[tokio::test]
async fn order() {
    let kafka = Weir::start().unwrap();
    kafka.create_topic("orders", 1).unwrap();

    let hosts = kafka.bootstrap_servers().split(',').map(String::from).collect();
    let client = ClientBuilder::new(hosts).build().await.unwrap();
    let orders = client.partition_client("orders", 0, UnknownTopicHandling::Retry).await.unwrap();
    let tea = Record {
        key: None,
        value: Some(b"tea".to_vec()),
        headers: std::collections::BTreeMap::new(),
        timestamp: chrono::Utc::now(),
    };
    orders.produce(vec![tea], Compression::NoCompression).await.unwrap();

    let records = kafka.records("orders").unwrap();
    assert_eq!(records[0].value.as_deref(), Some(&b"tea"[..]));
}
