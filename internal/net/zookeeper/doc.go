// Package zookeeper lists Weir's brokers in a ZooKeeper ensemble, so that brokers and tools that know
// only its address find them.
//
// Each broker has one ephemeral, sequential znode in /weir/brokers below the chroot. Of Kafka's znodes, only
// /brokers/ids is written: see RegisterAsKafka. Tools leave SCRAM credentials for the brokers with StoreUser.
// Start reading at Session.
package zookeeper
