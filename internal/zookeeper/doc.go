// Package zookeeper lists Weir's brokers in a ZooKeeper ensemble, so that brokers and tools that know
// only its address find them.
//
// Each broker has one ephemeral, sequential znode in /weir/brokers below the chroot. No other znode is
// read or changed. Start reading at Session.
package zookeeper
