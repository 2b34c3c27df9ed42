// Package producer decides how Weir's own producers compress, and which records a topic would reject.
//
// KafkaJS, kafka-python and aiokafka decode only uncompressed and gzip batches unless their user
// installs a codec, and one batch that they cannot decode blocks its partition. So, unless the user
// has configured a codec:
//
//  1. Records are not compressed, as with Kafka's producer.
//  2. A record that the broker rejects as too large, although it is alone in its batch, is sent again
//     with gzip. The broker decides, because a producer may lack the permission to read the topic's
//     max.message.bytes.
//  3. Sending a record again never changes the order of its partition.
package producer
