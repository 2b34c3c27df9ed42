use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use weir_testing::Weir;

#[test]
fn order() {
    let kafka = Weir::start().unwrap();
    kafka.create_topic("orders", 1).unwrap();

    let config: ClientConfig = kafka.client_config().into_iter().collect();
    let producer: BaseProducer = config.create().unwrap();
    producer.send(BaseRecord::to("orders").key("17").payload("tea")).unwrap();
    producer.flush(Duration::from_secs(60)).unwrap();

    let records = kafka.records("orders").unwrap();
    assert_eq!(records[0].value.as_deref(), Some(&b"tea"[..]));
}
